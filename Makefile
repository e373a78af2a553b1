# orca: every entry point. `make help` lists them.
#
# One pass, no recursion. Sources are found by where they lie:
#   common/**/*.c               build/libcommon.a      small libraries, linked where used
#   proto/*.proto               build/gen/proto/*.pb-c.[ch]
#   orca-NAME/**/*.c            build/orca-NAME.a (all but main.c) and build/bin/orca-NAME
#   orca-store/storectl/*.c     build/bin/orca-storectl
#   orcactl/**/*.c              build/orcactl.a and build/bin/orcactl
#   tests/unit/NAME/test_*.c    build/tests/unit/NAME/test_*, linked with the folder's other sources and with orca-NAME.a where there is one
#   tests/tools/*.c             build/tests/*
#   tests/sim/NAME/*.c          build/tests/NAME-sim, linked with every daemon's archive; house-sim with its parts in tests/sim/house/DAEMON/
#   tests/bench/*.c             build/tests/bench/*
#   tests/fuzz/fuzz_*.c         build/fuzz/fuzz_* (clang's libFuzzer)
# Options: CC=clang, SAN=address,undefined (or thread) in a build folder of its own, COV=1 (counts lines; see make coverage), WERROR=1, V=1 (show commands),
# B=FOLDER (build elsewhere than in build/).

SHELL := /bin/bash
.DELETE_ON_ERROR:
.SUFFIXES:
.SECONDARY:

CC ?= cc
ifeq ($(origin CC),default)
CC := gcc
endif
WERROR ?= 0
SAN ?=
COV ?=
comma := ,
B := build$(if $(SAN),/san-$(subst $(comma),-,$(SAN)))$(if $(COV),/cov)$(if $(findstring clang,$(CC)),/clang)

DAEMONS := orca-store orca-apiserver orca-scheduler orca-agent orca-proxy orca-keeper
HELPER_FOLDERS := $(patsubst %/main.c,%,$(wildcard orca-*/helpers/*/main.c common/helper/main.c))
HELPERS := $(addprefix orca-,$(notdir $(HELPER_FOLDERS))) # started by a daemon for one task
PROGRAMS := $(DAEMONS) $(HELPERS) orca-storectl orcactl

WARN := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wcast-qual -Wformat=2 -Wimplicit-fallthrough -Wvla
MACHINE := $(shell $(CC) -dumpmachine)
HARDEN := -fstack-protector-strong -fstack-clash-protection $(if $(filter x86_64%,$(MACHINE)),-fcf-protection,-mbranch-protection=standard) -fPIE
ifeq ($(SAN)$(COV),)
HARDEN += -D_FORTIFY_SOURCE=2 -fno-asynchronous-unwind-tables # nothing unwinds in C; debuggers have .debug_frame
# What is not asked thousands of times a second is made small instead of fast.
SMALL := $(addsuffix /%,orca-agent orca-keeper orcactl orca-store/storectl $(addprefix common/,cron daemon doctor envfile spec tls toml))
FAST := orca-agent/helpers/wasm/%
endif
CPPFLAGS := -D_GNU_SOURCE -I. -I$(B)/gen
CFLAGS := -std=gnu17 -O2 -g -ffunction-sections -fdata-sections $(WARN) $(HARDEN)
LDFLAGS := -pie -Wl,-z,relro,-z,now,-z,noexecstack$(if $(filter x86_64%,$(MACHINE)),$(comma)-z$(comma)pack-relative-relocs) -Wl,--gc-sections -Wl,--as-needed
ifneq ($(filter 1,$(WERROR)),)
CFLAGS += -Werror
endif
ifneq ($(SAN),)
CFLAGS += -fsanitize=$(SAN) -fno-sanitize-recover=all -fno-omit-frame-pointer -O1
LDFLAGS += -fsanitize=$(SAN)
endif
ifneq ($(COV),)
CFLAGS += --coverage -O0
LDFLAGS += --coverage
endif
LIBS := -lzmq -lyaml -lprotobuf-c -llmdb -lcurl -lmicrohttpd -ljansson -lwslay -lsodium -lssl -lcrypto -lidn2 -lmnl -lncursesw -lcrypt -lnghttp2 -lz -lbrotlienc -lzstd -lm -pthread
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

# Asked once in a build folder: a missing header would be told in the middle, without its package.
$(B)/packages-found:
	@deploy/local/check-build $(CC) $(LLHTTP_CPPFLAGS)
	@mkdir -p $(B) && touch $@

$(B)/gen/%.pb-c.h $(B)/gen/%.pb-c.c &: %.proto | $(B)/packages-found
	@mkdir -p $(B)/gen
	$(call say,GEN)
	$(Q)protoc-c --c_out=$(B)/gen $<

$(B)/gen/%.pb-c.o: $(B)/gen/%.pb-c.c $(GEN_H)
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) -std=gnu17 -Os -g -ffunction-sections -fdata-sections $(HARDEN) $(if $(SAN),-fsanitize=$(SAN)) -c -o $@ $<

$(B)/llhttp/%.o: $(LLHTTP)/%.c | $(B)/packages-found
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) -DLLHTTP_STRICT_MODE=1 $(LLHTTP_CPPFLAGS) -std=gnu17 -O2 -g $(HARDEN) -w -c -o $@ $<

$(B)/%.o: %.c | $(GEN_H)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) $(LLHTTP_CPPFLAGS) $(CFLAGS) $(if $(filter $(SMALL),$(filter-out $(FAST),$<)),-Os) -MMD -MP -c -o $@ $<

# The files that match pattern $(2) in the folders $(1) and below them.
below = $(foreach d,$(1),$(wildcard $(d)/$(2)) $(call below,$(filter-out %/node_modules,$(patsubst %/.,%,$(wildcard $(d)/*/.))),$(2)))

COMMON_C := $(filter-out %/main.c,$(call below,common,*.c))
COMMON_O := $(COMMON_C:%.c=$(B)/%.o) $(GEN_O) $(addprefix $(B)/llhttp/,llhttp.o api.o http.o)
$(B)/libcommon.a: $(COMMON_O)
	@rm -f $@
	$(call say,AR)
	$(Q)ar rcs $@ $^

# ---------------------------------------------------------------- programs

define PROGRAM # NAME,FOLDER
$(1)_C := $$(filter-out $(2)/main.c $(2)/helpers/% orca-store/storectl/% common/%,$$(call below,$(2),*.c))
$(1)_O := $$($(1)_C:%.c=$$(B)/%.o)
$$(B)/$(1).a: $$($(1)_O)
	@mkdir -p $$(@D) && rm -f $$@
	$$(call say,AR)
	$$(Q)ar rcs $$@ $$^
$$(B)/bin/$(1): $$(B)/$(2)/main.o $$(B)/$(1).a $$(B)/libcommon.a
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
$(B)/bin/orca-storectl: $(STORECTL_O) $(B)/orca-store.a $(B)/libcommon.a
	@mkdir -p $(@D)
	$(call say,LD)
	$(Q)$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
.PHONY: orca-storectl
orca-storectl: $(B)/bin/orca-storectl
OBJECTS += $(COMMON_C:%.c=$(B)/%.o) $(STORECTL_O)

# ---------------------------------------------------------------- tests: units, tools, simulators, fuzzers

UNIT_C := $(call below,tests/unit,test_*.c)
UNIT := $(UNIT_C:%.c=$(B)/%)
TEST_LIB_O := $(patsubst %.c,$(B)/%.o,$(wildcard tests/lib/*.c))
OBJECTS += $(TEST_LIB_O)
daemon_archive = $(patsubst %,$(B)/%.a,$(filter orca-$(1) $(1),$(DAEMONS) $(HELPERS) orcactl))
unit_area = $(word 3,$(subst /, ,$(1)))
UNIT_SHARED_C := $(filter-out $(UNIT_C),$(call below,tests/unit,*.c))
OBJECTS += $(UNIT_SHARED_C:%.c=$(B)/%.o)
unit_shared = $(patsubst %.c,$(B)/%.o,$(filter tests/unit/$(1)/%,$(UNIT_SHARED_C)))

define UNIT_RULE
$(B)/$(basename $(1)): $(B)/$(basename $(1)).o $$(call unit_shared,$$(call unit_area,$(1))) $$(TEST_LIB_O) $$(call daemon_archive,$$(call unit_area,$(1))) $$(B)/libcommon.a
	$$(call say,LD)
	$$(Q)$$(CC) $$(LDFLAGS) -o $$@ $$^ -lcmocka $$(LIBS)
OBJECTS += $(B)/$(basename $(1)).o
endef
$(foreach t,$(UNIT_C),$(eval $(call UNIT_RULE,$(t))))

TOOL_C := $(wildcard tests/tools/*.c)
TOOLS := $(patsubst tests/tools/%.c,$(B)/tests/%,$(TOOL_C))
$(TOOLS): $(B)/tests/%: $(B)/tests/tools/%.o $(B)/libcommon.a
	$(call say,LD)
	$(Q)$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
OBJECTS += $(TOOL_C:%.c=$(B)/%.o)

SIMS := $(patsubst tests/sim/%/,$(B)/tests/%-sim,$(sort $(dir $(wildcard tests/sim/*/*.c))))
sim_parts = $(or $(SIM_PARTS_$(1)),$(DAEMONS:%=$(B)/%.a))
define SIM_RULE
$(B)/tests/$(1)-sim: $(patsubst %.c,$(B)/%.o,$(wildcard tests/sim/$(1)/*.c)) $$(TEST_LIB_O) $$(call sim_parts,$(1)) $$(B)/libcommon.a
	$$(call say,LD)
	$$(Q)$$(CC) $$(LDFLAGS) $$(SIM_LDFLAGS_$(1)) -o $$@ $$^ $$(LIBS)
OBJECTS += $(patsubst %.c,$(B)/%.o,$(wildcard tests/sim/$(1)/*.c))
endef

# house-sim has all daemons. What it simulates comes first and takes the place of what is in the archives. Each daemon is linked by itself before, since
# several have functions of the same names.
# Sources with mutants are compiled once more for it.
MUTATED_O := $(patsubst %.c,$(B)/tests/sim/house/mutants/%.o,$(shell grep -rl --include='*.c' 'common/mutant.h' $(DAEMONS)))
$(MUTATED_O): $(B)/tests/sim/house/mutants/%.o: %.c | $(GEN_H)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) -DORCA_MUTANTS=1 $(CFLAGS) -MMD -MP -c -o $@ $<
OBJECTS += $(MUTATED_O)
define HOUSE_PART
$(B)/tests/sim/house/$(1)-part.o: $(patsubst %.c,$(B)/%.o,$(wildcard tests/sim/house/$(1)/*.c)) $(filter $(B)/tests/sim/house/mutants/orca-$(1)/%,$(MUTATED_O)) $(B)/orca-$(1).a
	$$(call say,LD)
	$$(Q)$$(CC) -r -nostdlib -Wl,-z,muldefs -o $$@ $$^
	$$(Q)objcopy --wildcard --keep-global-symbol='house_$(1)_*' $$@
OBJECTS += $(patsubst %.c,$(B)/%.o,$(wildcard tests/sim/house/$(1)/*.c))
SIM_PARTS_house += $(B)/tests/sim/house/$(1)-part.o
endef
$(foreach p,$(notdir $(patsubst %/,%,$(sort $(dir $(wildcard tests/sim/house/*/*.c))))),$(eval $(call HOUSE_PART,$(p))))
SIM_PARTS_house += $(B)/orca-store.a
SIM_LDFLAGS_house := -Wl,-z,muldefs
$(foreach s,$(patsubst $(B)/tests/%-sim,%,$(SIMS)),$(eval $(call SIM_RULE,$(s))))

BENCH_C := $(wildcard tests/bench/*.c)
BENCH := $(BENCH_C:%.c=$(B)/%)
$(BENCH): $(B)/tests/bench/%: $(B)/tests/bench/%.o $(B)/orca-scheduler.a $(B)/orca-store.a $(B)/libcommon.a
	$(call say,LD)
	$(Q)$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
OBJECTS += $(BENCH_C:%.c=$(B)/%.o)

# The same entry points without a fuzzer: each runs its corpus once, for coverage.
FUZZ_C := $(wildcard tests/fuzz/fuzz_*.c tests/fuzz/*/fuzz_*.c)
fuzz_object = $(patsubst %.c,%.o,$(filter %/$(1).c,$(FUZZ_C)))
REPLAYS := $(patsubst %.c,$(B)/replay/%,$(notdir $(FUZZ_C)))
define REPLAY_RULE
$(B)/replay/$(1): $(B)/$(call fuzz_object,$(1)) $(B)/tests/fuzz/replay.o $$(patsubst %,$(B)/%.a,$$(call fuzz_daemon,$(1))) $(B)/libcommon.a
	@mkdir -p $$(@D)
	$$(call say,LD)
	$$(Q)$$(CC) $$(LDFLAGS) -o $$@ $$^ $$(LIBS)
endef

# A fuzzer of a daemon's (or orcactl's) parser is named fuzz_DAEMON_what.c and linked with that archive, built for fuzzing.
OBJECTS += $(FUZZ_C:%.c=$(B)/%.o) $(B)/tests/fuzz/replay.o
FUZZERS := $(patsubst %.c,$(B)/fuzz/%,$(notdir $(FUZZ_C)))
FUZZ_CFLAGS := -std=gnu17 -O1 -g -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -D_GNU_SOURCE -DORCA_FUZZ=1 -I. -I$(B)/gen $(LLHTTP_CPPFLAGS)
$(B)/fuzz/obj/%.o: %.c | $(GEN_H)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)clang $(FUZZ_CFLAGS) -MMD -MP -c -o $@ $<
$(B)/fuzz/obj/gen/%.o: $(B)/gen/%.c
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)clang $(FUZZ_CFLAGS) -c -o $@ $<
$(B)/fuzz/obj/llhttp/%.o: $(LLHTTP)/%.c
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)clang $(FUZZ_CFLAGS) -DLLHTTP_STRICT_MODE=1 -w -c -o $@ $<
$(B)/fuzz/libcommon.a: $(COMMON_C:%.c=$(B)/fuzz/obj/%.o) $(PROTOS:%.proto=$(B)/fuzz/obj/gen/%.pb-c.o) $(addprefix $(B)/fuzz/obj/llhttp/,llhttp.o api.o http.o)
	@rm -f $@
	$(call say,AR)
	$(Q)ar rcs $@ $^
define FUZZ_ARCHIVE
$(B)/fuzz/$(1).a: $$($(1)_C:%.c=$(B)/fuzz/obj/%.o)
	@rm -f $$@
	$$(call say,AR)
	$$(Q)ar rcs $$@ $$^
endef
$(foreach p,$(DAEMONS) $(HELPERS) orcactl,$(eval $(call FUZZ_ARCHIVE,$(p))))
fuzz_daemon = $(filter $(DAEMONS) $(HELPERS) orcactl,orca-$(word 2,$(subst _, ,$(1))) $(word 2,$(subst _, ,$(1))))
$(foreach f,$(notdir $(REPLAYS)),$(eval $(call REPLAY_RULE,$(f))))
define FUZZ_RULE
$(B)/fuzz/$(1): $(B)/fuzz/obj/$(call fuzz_object,$(1)) $(patsubst %,$(B)/fuzz/%.a,$(call fuzz_daemon,$(1))) $(B)/fuzz/libcommon.a
	$$(call say,LD)
	$$(Q)clang -fsanitize=fuzzer,address,undefined -Wl,--as-needed -o $$@ $$^ $$(LIBS)
endef
$(foreach f,$(notdir $(FUZZERS)),$(eval $(call FUZZ_RULE,$(f))))

.PHONY: test-unit unit-tests tools sims fuzzers replays bench-tools
replays: $(REPLAYS)
tools: $(TOOLS)
sims: $(SIMS)
unit-tests: $(UNIT)
fuzzers: $(FUZZERS)
bench-tools: $(BENCH)

-include $(OBJECTS:.o=.d) $(OBJECTS:$(B)/%.o=$(B)/fuzz/obj/%.d) # what is built for fuzzing lies apart

# ---------------------------------------------------------------- running

.PHONY: help up down install clean deps-build docker-rights
help:
	@printf '%s\n' \
	  'make              build everything into build/bin' \
	  'make up           install what is missing, build, start a one-node cluster in .run/, deploy examples/hello; MASTERS=3 WORKERS=2: five nodes; STORE=etcd: its state is in etcd' \
	  'make web          build the web page, which needs npm; `make up`, `make test` and `make deb` do' \
	  'make wasm         fetch wasmtime, for services with runtime = "wasm"; `make up` and `make test` do' \
  'make down         end that cluster and remove what it made; VOLUMES=1: its volumes too' \
	  'make test         install what is missing and pass every test (test-unit, test-integration, test-cluster, test-sim, test-sanitize, test-fuzz)' \
	  'make test-long    what takes longer: coverage, daemons built with sanitizers, more seeds, longer fuzzing, MINUTES=30 of soak' \
	  'make bench        figures beside those of the peers, as a table and as JSON in build/bench/' \
	  'make fuzz TIME=60 every fuzzer for TIME seconds' \
	  'make coverage     lines that unit tests, simulation and corpus run, of parsers and cores, against what is asked of them' \
  'make soak MINUTES=30  deploys, kills, scales and rolls at random, with a model beside it' \
	  'make lint         clang-tidy, shellcheck, the rules of the house, the reference beside the table of keys' \
	  'make docs         docs/reference.md from the table of keys' \
	  'make picture      docs/tui.svg and docs/web*.png: orcactl tui and the web page on clusters with examples' \
	  'make fmt          clang-format' \
	  'make install DESTDIR=… PREFIX=…   programs, units, manual, completion, documents' \
	  'make deb          packages for Debian, in build/deb; ARCH=arm64: for that architecture' \
	  'make apt-repo URL=https://…  a signed repository of them, with install.sh, in build/apt' \
	  'make release      packages, an archive for other distributions, changes, signed checksums, in build/release' \
	  'make test-cluster machines with systemd, as containers: the packages installed, restarted and upgraded under load' \
	  'make clean        remove build/'

docker-rights:
	@deploy/local/rights

deps-build: | docker-rights
	@deploy/local/deps build run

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
$(WEB): orca-apiserver/web/build orca-apiserver/web/bundle.js orca-apiserver/web/package-lock.json $(wildcard orca-apiserver/web/src/*.* orca-apiserver/web/src/*/*.*)
	$(call say,WEB)
	$(Q)orca-apiserver/web/build $(abspath $(@D))

# What lies where once it is installed; packages say otherwise where Debian does.
PREFIX ?= /usr
UNITDIR ?= $(PREFIX)/lib/systemd/system
ZSHDIR ?= $(PREFIX)/share/zsh/site-functions
DOCDIR ?= $(PREFIX)/share/doc/orca
STRIP ?= strip
UNITS := $(wildcard deploy/systemd/*.service deploy/systemd/*.target deploy/systemd/*.path deploy/systemd/*.socket deploy/systemd/*.d/*.conf)
MANUALS := $(wildcard deploy/man/*.[1-8])
VERSION := $(shell sed -n 's/^\#define ORCA_VERSION "\(.*\)"/\1/p' common/daemon/daemon.h)

$(B)/orcactl/setup/systemd_units.o: $(UNITS) deploy/systemd/orca.sysusers deploy/systemd/orca.tmpfiles

$(B)/share/orcactl.1 $(B)/share/orcactl.bash $(B)/share/orcactl.zsh $(B)/share/orcactl.fish &: $(B)/bin/orcactl
	@mkdir -p $(B)/share
	$(call say,MAN)
	$(Q)$< --man >$(B)/share/orcactl.1
	$(Q)for shell in bash zsh fish; do $< completion $$shell >$(B)/share/orcactl.$$shell || exit; done

.PHONY: manuals
manuals: $(B)/share/orcactl.1

install: all $(if $(filter $(shell uname -m)-%,$(MACHINE)),manuals)
	install -d $(DESTDIR)$(PREFIX)/bin $(DESTDIR)$(PREFIX)/libexec/orca $(DESTDIR)$(UNITDIR) $(DESTDIR)$(PREFIX)/lib/sysusers.d $(DESTDIR)$(PREFIX)/lib/tmpfiles.d \
	  $(DESTDIR)$(PREFIX)/share/bash-completion/completions $(DESTDIR)$(ZSHDIR) $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d $(DESTDIR)$(DOCDIR)
	install -m 0755 -s --strip-program=$(STRIP) $(B)/bin/orcactl $(B)/bin/orca-storectl $(DESTDIR)$(PREFIX)/bin
	install -m 0755 -s --strip-program=$(STRIP) $(DAEMONS:%=$(B)/bin/%) $(HELPERS:%=$(B)/bin/%) $(DESTDIR)$(PREFIX)/libexec/orca
	@[ ! -e $(B)/bin/libwasmtime.so ] || install -m 0644 $(B)/bin/libwasmtime.so $(DESTDIR)$(PREFIX)/libexec/orca # after `make wasm`
	@[ ! -e $(WEB) ] || { install -d $(DESTDIR)$(PREFIX)/share/orca/web && install -m 0644 $(dir $(WEB))* $(DESTDIR)$(PREFIX)/share/orca/web; } # after `make web`
	@for unit in $(UNITS); do sed 's#/usr/libexec/orca/#$(PREFIX)/libexec/orca/#' $$unit >$(B)/share/unit && install -D -m 0644 $(B)/share/unit $(DESTDIR)$(UNITDIR)/$${unit#deploy/systemd/} || exit; done
	install -m 0644 deploy/systemd/orca.sysusers $(DESTDIR)$(PREFIX)/lib/sysusers.d/orca.conf
	install -m 0644 deploy/systemd/orca.tmpfiles $(DESTDIR)$(PREFIX)/lib/tmpfiles.d/orca.conf
	@for page in $(MANUALS) $(B)/share/orcactl.1; do install -d $(DESTDIR)$(PREFIX)/share/man/man$${page##*.} && \
	  gzip -9nc $$page >$(B)/share/page && install -m 0644 $(B)/share/page $(DESTDIR)$(PREFIX)/share/man/man$${page##*.}/$${page##*/}.gz || exit; done
	install -m 0644 $(B)/share/orcactl.bash $(DESTDIR)$(PREFIX)/share/bash-completion/completions/orcactl
	install -m 0644 $(B)/share/orcactl.zsh $(DESTDIR)$(ZSHDIR)/_orcactl
	install -m 0644 $(B)/share/orcactl.fish $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/orcactl.fish
	install -d $(DESTDIR)$(PREFIX)/share/orca/templates
	cp -r --no-preserve=mode,ownership orcactl/templates/. $(DESTDIR)$(PREFIX)/share/orca/templates/
	cp -r --no-preserve=mode,ownership README.md docs examples $(DESTDIR)$(DOCDIR)/

# Packages for Debian, in DEBDIR: orca-common, orca-master, orca-worker, orcactl; and orca-wasm, after `make wasm`.
# ARCH=arm64: for that architecture, in build/deb-arm64, by a cross compiler; what runs while it builds is this machine's.
DEB_REVISION ?= 1
ARCH ?=
CROSS := $(if $(filter-out $(if $(ARCH),$(shell dpkg --print-architecture)),$(ARCH)),$(ARCH))
DEBDIR ?= $(B)/deb$(CROSS:%=-%)
TRIPLET := $(patsubst arm64,aarch64-linux-gnu,$(CROSS))
BUILT = $(B)$(CROSS:%=/%)
.PHONY: deb cross
deb: all manuals
	@deploy/local/deps deb $(CROSS:%=cross-%)
	@$(MAKE) --no-print-directory web
	@$(if $(CROSS),$(MAKE) --no-print-directory cross)
	@rm -rf $(DEBDIR) && mkdir -p $(DEBDIR)
	@$(MAKE) --no-print-directory install B=$(BUILT) $(if $(CROSS),$(CROSS_CC)) DESTDIR=$(abspath $(DEBDIR))/stage PREFIX=/usr UNITDIR=/lib/systemd/system ZSHDIR=/usr/share/zsh/vendor-completions DOCDIR=/usr/share/doc/orca-common >/dev/null
	@deploy/debian/build $(DEBDIR)/stage $(DEBDIR) $(VERSION) $(DEB_REVISION) $(CROSS) $(if $(CROSS),$(B)/bin)
	@rm -rf $(DEBDIR)/stage

CROSS_CC = CC='$(TRIPLET)-gcc --sysroot=$(abspath $(BUILT))/sysroot' STRIP=$(TRIPLET)-strip
cross:
	@deploy/release/sysroot $(CROSS) $(BUILT)/sysroot
	@$(MAKE) --no-print-directory B=$(BUILT) $(CROSS_CC) all
	@rm -rf $(BUILT)/share && cp -r $(B)/share $(BUILT)/share

# A signed repository of these packages for any web server: make apt-repo URL=https://packages.example.com [CHANNEL=stable] [KEY=FINGERPRINT].
# With ARCH=arm64 it adds those packages to the same repository.
REPO ?= $(B)/apt
CHANNEL ?= stable
.PHONY: apt-repo
apt-repo: deb
	@deploy/local/deps release
	@deploy/release/apt-repo $(REPO) '$(URL)' '$(CHANNEL)' '$(KEY)' $(DEBDIR)/*.deb

# What a release consists of, in build/release: packages for x86-64 and arm64, an archive for other distributions, changes, signed checksums.
RELEASE := $(B)/release
ARCHIVE = $(RELEASE)/orca-$(VERSION)-linux-$(shell uname -m).tar.gz
.PHONY: release
release: deb
	@deploy/local/deps release
	@rm -rf $(RELEASE) && mkdir -p $(RELEASE)
	@[ "$$(dpkg --print-architecture)" = arm64 ] || $(MAKE) --no-print-directory deb ARCH=arm64
	@cp $(B)/deb/*.deb $(RELEASE)/ && if [ -d $(B)/deb-arm64 ]; then cp $(B)/deb-arm64/*.deb $(RELEASE)/; fi
	@$(MAKE) --no-print-directory install B=$(B) DESTDIR=$(abspath $(RELEASE))/stage PREFIX=/usr/local >/dev/null
	@deploy/release/archive $(RELEASE)/stage $(ARCHIVE)
	@rm -rf $(RELEASE)/stage
	@deploy/release/finish $(abspath $(RELEASE)) '$(VERSION)' '$(KEY)'

clean:
	rm -rf build

# ---------------------------------------------------------------- testing

.PHONY: coverage soak test test-long test-unit test-integration test-cluster test-sim test-sanitize test-threads test-fuzz lint lint-quick lint-tidy lint-bugs lint-shell lint-house lint-units lint-docs lint-format lint-python lint-web lint-comments lint-names lint-acl lint-cores docs fmt fuzz bench

test:
	@deploy/local/deps test
	@tests/run all

test-long: all
	@deploy/local/deps test
	@tests/run long
	@tests/run soak --minutes $(MINUTES) $(if $(SEED),--seed $(SEED))

test-unit: $(UNIT) $(TOOLS)
	@tests/lib/run-units $(UNIT)

test-integration test-cluster test-sim test-sanitize test-threads test-fuzz:
	@deploy/local/deps test
	@tests/run $(@:test-%=%)

.PHONY: print-units print-fuzzers
print-units:
	@echo $(UNIT)
print-fuzzers:
	@echo $(FUZZERS)

TIME ?= 60
fuzz: $(FUZZERS)
	@tests/lib/run-fuzzers $(TIME) $(FUZZERS)

coverage:
	@deploy/local/deps test
	@$(MAKE) --no-print-directory -j$$(nproc) COV=1 unit-tests sims replays >build/coverage.log 2>&1 || { tail -n 30 build/coverage.log; false; }
	@tests/lib/coverage

MINUTES ?= 30
soak: all
	@deploy/local/deps test
	@tests/run soak --minutes $(MINUTES) $(if $(SEED),--seed $(SEED))

fmt:
	clang-format -i $$(git ls-files '*.[ch]')

# All of it; `lint-quick` is what `make test` runs. clang-tidy takes minutes: it is a part of `make test-long`.
lint: lint-quick
	@$(MAKE) --no-print-directory lint-tidy lint-web
lint-web:
	@orca-apiserver/web/build --check
lint-quick: $(B)/bin/orcactl
	@deploy/local/deps lint
	@$(MAKE) --no-print-directory -k -j$$(nproc) lint-house lint-shell lint-docs lint-units lint-format lint-python lint-comments lint-names lint-acl lint-cores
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
lint-cores: all
	@python3 tests/lint/cores.py $(B)
lint-python:
	@flake8 tests
lint-format:
	@git ls-files '*.[ch]' | xargs clang-format --dry-run --Werror
lint-shell:
	@grep -rlEI --exclude-dir=.git --exclude-dir=build --exclude-dir=.run --exclude-dir=node_modules '^#!.*\b(ba)?sh$$' . | xargs shellcheck
lint-docs: $(B)/tests/spec-reference
	@$< | diff -u docs/reference.md - || { echo 'docs/reference.md is not what the table of keys says: make docs' >&2; false; }
TIDY = find common orca-* orcactl examples tests -name '*.c' -print0 | xargs -0 -n 8 -P $$(nproc) sh -c 'exec tests/lint/tidy $(1) "$$@" -- $(CPPFLAGS) $(LLHTTP_CPPFLAGS) -std=gnu17' tidy
lint-tidy: $(GEN_H)
	@$(call TIDY)
# Without the analyzer, which takes ten times as long.
lint-bugs: $(GEN_H)
	@$(call TIDY,--checks=-clang-analyzer-*)

docs: $(B)/tests/spec-reference
	@$< >docs/reference.md

.PHONY: picture
picture: all web
	@deploy/local/deps test
	@/usr/bin/python3 tests/tools/tui_picture.py
	@/usr/bin/python3 tests/tools/web_picture.py

bench: all $(BENCH) $(TOOLS)
	@deploy/local/deps bench
	@python3 tests/bench/run.py
