# orca: every entry point. `make help` lists them.
#
# One pass, no recursion. Sources are found by where they lie:
#   common/**/*.c               build/libcommon.a      small libraries, linked where used
#   proto/*.proto               build/gen/proto/*.pb-c.[ch]
#   orca-NAME/**/*.c            build/orca-NAME.a (all but main.c) and build/bin/orca-NAME
#   orca-*/helpers/NAME/*.c     the same, for the programs that a daemon starts
#   orca-store/storectl/*.c     build/bin/orca-storectl
#   orcactl/**/*.c              build/orcactl.a and build/bin/orcactl
# Tests, lints and packages have their rules in the files that are included at the end.
#
# Options: CC=clang-19, SAN=address,undefined (or thread) in a build folder of its own, COV=1 (counts lines; see make coverage), WERROR=1, V=1 (show commands),
# B=FOLDER (build elsewhere than in build/), VERSION=1.2.3 (instead of the version of the commit).

SHELL := /bin/bash
.DELETE_ON_ERROR:
.SUFFIXES:
.SECONDARY:

ifeq ($(origin CC),default)
CC := $(shell deploy/local/compiler)
endif
COMPILER := $(shell $(CC) --version 2>/dev/null | head -n 1)
CLANG := $(findstring clang,$(COMPILER))
WERROR ?= 0
SAN ?=
SAN_OPT ?= -O1
# -g1 gives backtraces their line numbers. -g also describes variables, and makes the build an eighth slower.
DEBUG ?= -g1
COV ?=
comma := ,
# Only an explicit CC=clang-19 builds in build/clang. The default compiler always builds in build/, where the scripts look.
B := build$(if $(SAN),/san-$(subst $(comma),-,$(SAN)))$(if $(COV),/cov)$(if $(filter-out file,$(origin CC)),$(if $(CLANG),/clang))

DAEMONS := orca-store orca-apiserver orca-scheduler orca-agent orca-proxy orca-keeper
HELPER_FOLDERS := $(patsubst %/main.c,%,$(wildcard orca-*/helpers/*/main.c common/helper/main.c))
HELPERS := $(addprefix orca-,$(notdir $(HELPER_FOLDERS))) # started by a daemon for one task
PROGRAMS := $(DAEMONS) $(HELPERS) orca-storectl orcactl

STD := -std=gnu23
WARN := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wcast-qual -Wformat=2 -Wimplicit-fallthrough -Wvla
MACHINE := $(shell $(CC) -dumpmachine 2>/dev/null)# empty until `make up` has installed the compiler
HARDEN := -fstack-protector-strong -fstack-clash-protection $(if $(filter x86_64%,$(MACHINE)),-fcf-protection,-mbranch-protection=standard) -fPIE
# Initializers such as `= {0}` must zero padding and a union's unused bytes. GCC 15 and later need this flag; Clang 20 and later do it by default.
HARDEN += $(if $(CLANG),,-fzero-init-padding-bits=all)
# Clang 19 lacks that flag, so it zeroes all local variables instead.
HARDEN += $(if $(findstring clang version 19.,$(COMPILER)),-ftrivial-auto-var-init=zero)
ifeq ($(SAN)$(COV),)
HARDEN += -D_FORTIFY_SOURCE=2 -fno-asynchronous-unwind-tables # nothing unwinds in C; debuggers have .debug_frame
# What is not asked thousands of times a second is made small instead of fast.
SMALL := $(addsuffix /%,orca-agent orca-keeper orcactl orca-store/storectl $(addprefix common/,application cron daemon doctor envfile spec tls toml))
FAST := orca-agent/helpers/wasm/% $(addprefix orca-agent/history/log_,block.c cursor.c pattern.c)
endif
CPPFLAGS := -D_GNU_SOURCE -I. -I$(B)/gen
CFLAGS := $(STD) -O2 $(DEBUG) -ffunction-sections -fdata-sections $(WARN) $(HARDEN)
LDFLAGS := -pie -Wl,-z,relro,-z,now,-z,noexecstack$(if $(filter x86_64%,$(MACHINE)),$(comma)-z$(comma)pack-relative-relocs) -Wl,--gc-sections -Wl,--as-needed
ifneq ($(filter 1,$(WERROR)),)
CFLAGS += -Werror
endif
ifneq ($(SAN),)
CFLAGS += -fsanitize=$(SAN) -fno-sanitize-recover=all -fno-omit-frame-pointer $(SAN_OPT)
LDFLAGS += -fsanitize=$(SAN)
# As shared libraries, gcc's two sanitizers ignore UBSan's log_path, where tests look for its findings.
LDFLAGS += $(if $(CLANG),,$(if $(findstring undefined,$(SAN)),-static-libasan -static-libubsan))
endif
ifneq ($(COV),)
CFLAGS += --coverage -O0
LDFLAGS += --coverage
endif
LIBS := -lczmq -lzmq -lyaml -lprotobuf-c -llmdb -lcurl -lmicrohttpd -ljansson -lwslay -lsodium -lfido2 -lssl -lcrypto -lidn2 -lmnl -lncursesw -lcrypt -lnghttp2 -lz -lbrotlienc -lzstd -lbz2 -llzma -lm -pthread
LLHTTP := /usr/share/llhttp
LLHTTP_CPPFLAGS := -isystem /usr/share/include/llhttp

Q := $(if $(V),,@)
say = $(if $(V),,@printf '%-5s %s\n' '$(1)' '$(patsubst $(B)/%,%,$@)')

.PHONY: all
all: $(PROGRAMS:%=$(B)/bin/%)

# ---------------------------------------------------------------- generated, third-party, common

PROTOS := $(wildcard proto/*.proto)
GEN_H := $(PROTOS:%.proto=$(B)/gen/%.pb-c.h)
GEN_O := $(PROTOS:%.proto=$(B)/gen/%.pb-c.o)

# Asked once in a build folder, and again when the list changes: a missing header would be told in the middle, without its package.
# packages-found stores the compiler's version, so a change of compiler rebuilds all objects.
ifneq ($(COMPILER),$(file <$(B)/packages-found))
.PHONY: $(B)/packages-found
endif
$(B)/packages-found: deploy/local/check-build
	@deploy/local/check-build $(CC) $(LLHTTP_CPPFLAGS)
	@mkdir -p $(B) && echo '$(COMPILER)' >$@

$(B)/gen/%.pb-c.h $(B)/gen/%.pb-c.c &: %.proto $(B)/packages-found
	@mkdir -p $(B)/gen
	$(call say,GEN)
	$(Q)protoc-c --c_out=$(B)/gen $<

$(B)/gen/%.pb-c.o: $(B)/gen/%.pb-c.c $(GEN_H)
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) $(STD) -Os $(DEBUG) -ffunction-sections -fdata-sections $(HARDEN) $(if $(SAN),-fsanitize=$(SAN)) -c -o $@ $<

$(B)/llhttp/%.o: $(LLHTTP)/%.c $(B)/packages-found
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) -DLLHTTP_STRICT_MODE=1 $(LLHTTP_CPPFLAGS) $(STD) -O2 -g $(HARDEN) -w -c -o $@ $<

$(B)/%.o: %.c $(B)/packages-found | $(GEN_H)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) $(LLHTTP_CPPFLAGS) $(CFLAGS) $(if $(filter $(SMALL),$(filter-out $(FAST),$<)),-Os) -MMD -MP -c -o $@ $<

# The files that match pattern $(2) in the folders $(1) and below them.
below = $(foreach d,$(1),$(wildcard $(d)/$(2)) $(call below,$(filter-out %/node_modules,$(patsubst %/.,%,$(wildcard $(d)/*/.))),$(2)))

COMMON_C := $(filter-out %/main.c,$(call below,common,*.c))
COMMON_O := $(COMMON_C:%.c=$(B)/%.o) $(GEN_O) $(addprefix $(B)/llhttp/,llhttp.o api.o http.o)
$(B)/common/spec/engines/engine.o $(B)/fuzz/obj/common/spec/engines/engine.o: $(wildcard common/spec/engines/*.sh)
$(B)/orca-apiserver/rest/openapi.o $(B)/fuzz/obj/orca-apiserver/rest/openapi.o: orca-apiserver/rest/schemas.yaml
$(foreach l,node python go,$(B)/common/application/language_$(l).o $(B)/fuzz/obj/common/application/language_$(l).o): $(wildcard common/application/templates/*)
$(B)/libcommon.a: $(COMMON_O)
	@rm -f $@
	$(call say,AR)
	$(Q)ar rcs $@ $^

# ---------------------------------------------------------------- programs

# Only the programs link version.o, which takes precedence over the placeholder in libcommon.a. The stamp is rewritten when the version differs.
VERSION := $(shell deploy/release/version)
ifneq ($(VERSION),$(file <$(B)/version.stamp))
.PHONY: $(B)/version.stamp
endif
$(B)/version.stamp:
	@deploy/release/version --check '$(VERSION)'
	@mkdir -p $(@D) && echo '$(VERSION)' >$@

$(B)/version.o: common/packages/version.c common/packages/version.h $(B)/version.stamp
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) $(CFLAGS) -DORCA_VERSION='"$(VERSION)"' -c -o $@ $<

define PROGRAM # NAME,FOLDER
$(1)_C := $$(filter-out $(2)/main.c $(2)/helpers/% orca-store/storectl/% common/%,$$(call below,$(2),*.c))
$(1)_O := $$($(1)_C:%.c=$$(B)/%.o)
$$(B)/$(1).a: $$($(1)_O)
	@mkdir -p $$(@D) && rm -f $$@
	$$(call say,AR)
	$$(Q)ar rcs $$@ $$^
$$(B)/bin/$(1): $$(B)/$(2)/main.o $$(B)/version.o $$(B)/$(1).a $$(B)/libcommon.a
	@mkdir -p $$(@D)
	$$(call say,LD)
	$$(Q)$$(CC) $$(LDFLAGS) -o $$@ $$^ $$(LIBS)
.PHONY: $(1)
$(1): $$(B)/bin/$(1)
OBJECTS += $$($(1)_O) $$(B)/$(2)/main.o
endef
$(foreach p,$(DAEMONS) orcactl,$(eval $(call PROGRAM,$(p),$(p))))
$(foreach d,$(HELPER_FOLDERS),$(eval $(call PROGRAM,orca-$(notdir $(d)),$(d))))

STORECTL_O := $(patsubst %.c,$(B)/%.o,$(wildcard orca-store/storectl/*.c))
$(B)/bin/orca-storectl: $(STORECTL_O) $(B)/version.o $(B)/orca-store.a $(B)/libcommon.a
	@mkdir -p $(@D)
	$(call say,LD)
	$(Q)$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
.PHONY: orca-storectl
orca-storectl: $(B)/bin/orca-storectl
OBJECTS += $(COMMON_C:%.c=$(B)/%.o) $(STORECTL_O)

# ---------------------------------------------------------------- entry points

.PHONY: help up down check test test-risk test-long test-long-status test-long-save test-release bench clean deps-build docker-rights
help:
	@printf '%s\n' \
	  'make               build all programs into build/bin' \
	  'make up            install dependencies, build, start a local cluster in .run/ and deploy examples/hello (options: MASTERS=3 WORKERS=2 STORE=etcd)' \
	  'make down          stop and remove the local cluster (VOLUMES=1 also deletes its volumes)' \
	  'make web           build the web UI (requires npm; included in up, test and deb)' \
	  'make wasm          download wasmtime for WebAssembly services (included in up and test)' \
	  'make check         run the unit tests and lints of one area, without Docker (for example, AREA=proxy)' \
	  'make test          install dependencies, then run the unit tests, simulations, lints and the main path of every feature' \
	  'make test-risk     run the other system tests of CI: data, access, an upgrade and sanitized daemons' \
	  'make test-long     run the shards of the slow tests that have not passed on this tree (options: SHARD=cluster-*, AGAIN=1)' \
	  'make test-long-status  list the shards and their results' \
	  'make test-long-save  copy the results to a tracked file, so that another machine can continue' \
	  'make test-year     simulate a year of daily work and accidents on three servers (SEED=1)' \
	  'make test-release  run what a stable release requires: both CI tiers, the long tests and three simulated years' \
	  'make test-cluster  test package installation, restarts and upgrades under load, in systemd containers' \
	  'make bench         run the benchmarks and write the results to build/bench/' \
	  'make fuzz          run each fuzzer for TIME seconds (for example, TIME=60)' \
	  'make coverage      check the line coverage of parsers and cores against their targets' \
	  'make soak          run random deploys, kills and scaling, checked against a model (MINUTES=30)' \
	  'make lint          run clang-tidy, shellcheck, the project style checks and the documentation checks' \
	  'make fmt           format the C sources with clang-format' \
	  'make docs          generate the configuration and command references in docs/reference' \
	  'make docs-site     build the searchable documentation site with MkDocs' \
	  'make picture       regenerate the screenshots of the TUI and web UI' \
	  'make install       install programs, systemd units, man pages, completions and documentation (options: DESTDIR, PREFIX)' \
	  'make deb           build Debian packages in build/deb (option: ARCH=arm64)' \
	  'make nixpacks      build Nixpacks with cargo, so that make deb also builds orca-nixpacks (option: ARCH=arm64)' \
	  'make apt-repo      build a signed APT repository and install.sh in build/apt (URL=https://...)' \
	  'make release       build the APT repository and all other downloads in build/release (URL=https://...)' \
	  'make clean         remove build/'

docker-rights:
	@deploy/local/rights

deps-build: | docker-rights
	@deploy/local/deps build run web

# The second make sees the libraries that the first has just installed.
up: docker-rights deps-build
	@[ "$(STORE)" != etcd ] || deploy/local/deps etcd
	@deploy/local/rights
	@$(MAKE) --no-print-directory -j$$(nproc) all
	@deploy/wasm/fetch $(B)/bin || true # only WebAssembly needs it, and it has said so
	@orca-apiserver/web/build $(abspath $(dir $(WEB))) || true # only browsers need it, and it has said so
	@deploy/local/up

down:
	@deploy/local/down

.PHONY: wasm
wasm: orca-wasm
	@deploy/wasm/fetch $(B)/bin

# The web page lies where the apiserver looks for it, beside its own folder. Only this needs npm.
WEB := $(B)/share/orca/web/index.html
.PHONY: web
web: $(WEB)
$(WEB): orca-apiserver/web/build orca-apiserver/web/bundle.js orca-apiserver/web/package-lock.json $(call below,orca-apiserver/web/src,*.*)
	$(call say,WEB)
	$(Q)orca-apiserver/web/build $(abspath $(@D))

.PHONY: docs-site
docs-site:
	@deploy/local/deps docs
	@/usr/bin/python3 -B -m mkdocs build --config-file docs/site/mkdocs.yml --site-dir $(abspath $(B))/docs-site
	@echo 'To browse it: python3 -m http.server --bind 127.0.0.1 --directory $(B)/docs-site'

check:
	@deploy/local/deps build unit lint
	@tests/check '$(AREA)'

test:
	@deploy/local/deps build run web unit
	@tests/run main

test-risk:
	@deploy/local/deps build run web unit
	@tests/run risk

test-long test-release:
	@deploy/local/deps test lint cluster long vm
	@tests/python -B tests/tiers/long.py $(if $(filter test-release,$@),--release) $(if $(AGAIN),--again) $(SHARD:%='%')

test-long-status:
	@tests/python -B tests/tiers/long.py --status

test-long-save:
	@tests/python -B tests/tiers/long.py --save

bench:
	@deploy/local/deps bench
	@$(MAKE) --no-print-directory -j$$(nproc) all bench-tools tools
	@tests/python tests/bench/run.py

clean:
	rm -rf build

include deploy/packages.mk tests/tests.mk tests/lint/lint.mk
-include $(OBJECTS:.o=.d) $(OBJECTS:$(B)/%.o=$(B)/fuzz/obj/%.d) # what is built for fuzzing lies apart
