# Formats and lints the sources; included by the Makefile at the top.

.PHONY: fmt lint lint-quick lint-tidy lint-bugs lint-shell lint-house lint-units lint-docs lint-links lint-format lint-python lint-web lint-comments lint-names lint-acl lint-cores

fmt:
	clang-format -i $$(git ls-files '*.[ch]')

# All of it; `lint-quick` is what `make test` runs. clang-tidy takes minutes: it is a part of `make test-long`.
lint: lint-quick
	@$(MAKE) --no-print-directory lint-tidy lint-web
lint-web:
	@orca-apiserver/web/build --check
lint-quick: $(B)/bin/orcactl
	@deploy/local/deps lint
	@$(MAKE) --no-print-directory -k -j$$(nproc) lint-house lint-shell lint-docs lint-links lint-units lint-format lint-python lint-comments lint-names lint-acl lint-cores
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
lint-python:
	@flake8 tests
lint-format:
	@git ls-files '*.[ch]' | xargs clang-format --dry-run --Werror
lint-shell:
	@grep -rlEI --exclude-dir=.git --exclude-dir=build --exclude-dir=.run --exclude-dir=node_modules '^#!.*\b(ba)?sh$$' . | xargs shellcheck
lint-docs: $(B)/tests/spec-reference
	@$< | diff -u docs/reference/configuration.md - || { echo 'docs/reference/configuration.md is not what the table of keys says: make docs' >&2; false; }
TIDY = find common orca-* orcactl examples tests -name '*.c' -print0 | xargs -0 -n 8 -P $$(nproc) sh -c 'exec tests/lint/tidy $(1) "$$@" -- $(CPPFLAGS) $(LLHTTP_CPPFLAGS) -std=gnu17' tidy
lint-tidy: $(GEN_H)
	@$(call TIDY)
# Without the analyzer, which takes ten times as long.
lint-bugs: $(GEN_H)
	@$(call TIDY,--checks=-clang-analyzer-*)
