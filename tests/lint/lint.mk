# Formats and lints the sources; included by the Makefile at the top.

.PHONY: fmt lint lint-quick lint-tidy lint-changed lint-shell lint-house lint-units lint-docs lint-links lint-format lint-python lint-web lint-comments lint-names lint-acl lint-cores lint-blocking lint-compatibility

# This commit has passed clang-format and clang-tidy, so the quick checks take only what is new since.
LINTED_COMMIT := cc332961

fmt:
	clang-format -i $$(git ls-files '*.[ch]')

# All of it; `lint-quick` is what `make test` runs. clang-tidy's analyzer takes ten times as long as its other checks: it is a part of `make test-long`.
lint: lint-quick
	@$(MAKE) --no-print-directory lint-tidy
lint-web: $(B)/openapi.json
	@orca-apiserver/web/build --check $(abspath $<)
lint-quick: $(B)/bin/orcactl
	@deploy/local/deps lint
	@$(MAKE) --no-print-directory -k -j$$(nproc) lint-house lint-shell lint-docs lint-links lint-units lint-format lint-python lint-comments lint-names lint-acl lint-cores lint-blocking lint-compatibility lint-changed lint-web
lint-units:
	@tests/lint/units deploy/systemd
lint-house:
	@python3 tests/lint/house.py
lint-comments:
	@python3 tests/lint/comments.py
lint-names:
	@python3 tests/lint/names.py
lint-acl:
	@python3 tests/lint/acl.py
lint-links:
	@python3 tests/lint/links.py
lint-cores: all
	@python3 tests/lint/cores.py $(B)
lint-blocking: all
	@python3 tests/lint/blocking.py $(B)
lint-compatibility: $(B)/bin/orcactl $(B)/openapi.json $(B)/tests/spec-reference
	@tests/python -B tests/compatibility/interface.py check $(B)
TYPED_PYTHON := tests/lint/blocking.py orcactl/templates/postgres/image/orca_postgres tests/lib/docker_images/debian_image.py tests/lib/docker_images/built_images.py tests/lib/nixpacks.py tests/lint/changed.py tests/lint/links.py tests/lib/servers/hooks.py tests/lib/servers/knot.py tests/lib/node_pair.py tests/lib/nat_router.py tests/lib/docker_images/package_image.py tests/lib/components.py tests/lib/servers/origin.py tests/lib/compose tests/lib/container_probe.py
TYPED_PYTHON += tests/lib/cleanup/cluster_ledger.py tests/lib/servers/ports.py tests/integration/data/file_trees.py tests/integration/interfaces/test_versions.py docs/site/site_hooks.py examples/guestbook/app.py
TYPED_PYTHON += $(wildcard deploy/release/*.py)
MYPY := tests/python -m mypy --strict --python-version 3.11 # Debian 12's
lint-python:
	@tests/python -m flake8 deploy/release tests orcactl/templates docs examples
	@$(MYPY) --cache-dir $(B)/mypy --no-error-summary $(TYPED_PYTHON)
	@# These build on modules without annotations.
	@MYPYPATH=tests/lib:tests/tiers:tests/compatibility:tests/bench:tests/integration/web $(MYPY) --follow-imports=silent --allow-untyped-calls --explicit-package-bases --cache-dir $(B)/mypy-on-untyped --no-error-summary tests/lib/metrics_files.py tests/lib/virtual_machine.py tests/cluster/overload/stalls.py tests/cluster/applications/test_connection_resets.py tests/lib/docker_images/engine_images.py tests/lib/docker_images/runtime_images.py tests/lib/docker_images/application_images.py tests/bench/data/bench_backup.py tests/bench/bench_log_history.py \
	  tests/lib/accounts tests/tiers tests/compatibility tests/lib/api_responses tests/lib/databases tests/bench/bench_database.py tests/lib/docker_images/crafted_images.py tests/lib/pypi_tools.py tests/lib/servers/role_service.py tests/lib/servers/mock_api.py tests/bench/bench_rollout.py tests/bench/bench_repository.py tests/bench/data/bench_sync.py tests/bench/data/bench_checkpoint.py tests/bench/data/bench_rehearsal.py tests/lib/web_page.py tests/integration/edits/writers.py tests/integration/web/web_demo.py
	@MYPYPATH=tests/lib:tests $(MYPY) --follow-imports=silent --allow-untyped-calls --explicit-package-bases --cache-dir $(B)/mypy-year --no-error-summary tests/year tests/integration/interfaces/test_year_checks.py
lint-format:
	@{ git diff --name-only --diff-filter=d $(LINTED_COMMIT) -- '*.[ch]' 2>/dev/null || git ls-files '*.[ch]'; } | xargs -r clang-format --dry-run --Werror
lint-shell:
	@grep -rlEI --exclude-dir=.git --exclude-dir=build --exclude-dir=.run --exclude-dir=node_modules '^#!.*\b(ba)?sh$$' . | xargs shellcheck
lint-docs: $(B)/tests/spec-reference $(B)/bin/orcactl
	@$(B)/bin/orcactl --markdown | diff -u docs/reference/commands.md - || { echo 'docs/reference/commands.md is out of date: run make docs' >&2; false; }
	@$< | diff -u docs/reference/configuration.md - || { echo 'docs/reference/configuration.md is not what the table of keys says: make docs' >&2; false; }
TIDY = xargs -r -n 8 -P $$(nproc) sh -c 'exec tests/lint/tidy $(1) "$$@" -- $(CPPFLAGS) $(LLHTTP_CPPFLAGS) $(STD) -include tests/lint/analyzer.h' tidy
TIDY_FILES = $(shell git ls-files '*.c')
lint-tidy: $(GEN_H)
	@$(if $(TIDY_FILES),,echo 'lint-tidy: Git lists no C files: run it in a clone' >&2; false)
	@set -o pipefail; echo $(TIDY_FILES) | $(call TIDY)
# Without the analyzer.
lint-changed: $(GEN_H)
	@set -o pipefail; python3 tests/lint/changed.py $(LINTED_COMMIT) | $(call TIDY,--checks=-clang-analyzer-*)
