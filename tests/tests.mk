# Builds and runs the tests; included by ../Makefile.
#
#   tests/unit/NAME/**/test_*.c build/tests/unit/NAME/test_*, linked with the folder's other sources and with orca-NAME.a where there is one
#   tests/tools/*.c             build/tests/*
#   tests/sim/NAME/*.c          build/tests/NAME-sim, linked with every daemon's archive; house-sim with its parts in tests/sim/house/DAEMON/
#   tests/bench/programs/*.c    build/tests/bench/programs/*
#   tests/fuzz/**/fuzz_*.c      build/fuzz/fuzz_* (clang's libFuzzer)

# lld links unit tests and replays in a third of the time; `make test` installs it.
TEST_LDFLAGS := $(if $(shell command -v ld.lld),-fuse-ld=lld $(subst $(comma)-z$(comma)pack-relative-relocs,,$(LDFLAGS)),$(LDFLAGS))

# The code of unit tests is compiled in half the time so. What they test is linked as it ships.
$(B)/tests/unit/%.o: CFLAGS += $(if $(SAN)$(COV),,-Og)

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
	$$(Q)$$(CC) $$(TEST_LDFLAGS) -o $$@ $$^ -lcmocka $$(LIBS)
OBJECTS += $(B)/$(basename $(1)).o
endef
$(foreach t,$(UNIT_C),$(eval $(call UNIT_RULE,$(t))))

TOOL_C := $(wildcard tests/tools/*.c)
TOOLS := $(patsubst tests/tools/%.c,$(B)/tests/%,$(TOOL_C))
$(TOOLS): $(B)/tests/%: $(B)/tests/tools/%.o $(B)/libcommon.a
	$(call say,LD)
	$(Q)$(CC) $(LDFLAGS) -o $@ $(filter-out %/libcommon.a,$^) $(B)/libcommon.a $(LIBS)
OBJECTS += $(TOOL_C:%.c=$(B)/%.o)
$(B)/tests/agent-log-history: $(B)/orca-agent.a
$(B)/tests/openapi: $(B)/orca-apiserver.a
$(B)/openapi.json: $(B)/tests/openapi
	@$< >$@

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

BENCH_C := $(wildcard tests/bench/programs/*.c)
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
	$$(Q)$$(CC) $$(TEST_LDFLAGS) -o $$@ $$^ $$(LIBS)
endef

# A fuzzer of a daemon's (or orcactl's) parser is named fuzz_DAEMON_what.c and linked with that archive, built for fuzzing.
OBJECTS += $(FUZZ_C:%.c=$(B)/%.o) $(B)/tests/fuzz/replay.o
FUZZERS := $(patsubst %.c,$(B)/fuzz/%,$(notdir $(FUZZ_C)))
FUZZ_CFLAGS := $(STD) -O1 -g -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -D_GNU_SOURCE -DORCA_FUZZ=1 -I. -I$(B)/gen $(LLHTTP_CPPFLAGS)
$(B)/fuzz/obj/%.o: %.c | $(GEN_H)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)clang-19 $(FUZZ_CFLAGS) -MMD -MP -c -o $@ $<
$(B)/fuzz/obj/gen/%.o: $(B)/gen/%.c
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)clang-19 $(FUZZ_CFLAGS) -c -o $@ $<
$(B)/fuzz/obj/llhttp/%.o: $(LLHTTP)/%.c
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)clang-19 $(FUZZ_CFLAGS) -DLLHTTP_STRICT_MODE=1 -w -c -o $@ $<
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
	$$(Q)clang-19 -fsanitize=fuzzer,address,undefined -Wl,--as-needed -o $$@ $$^ $$(LIBS)
endef
$(foreach f,$(notdir $(FUZZERS)),$(eval $(call FUZZ_RULE,$(f))))

.PHONY: test-unit unit-tests tools sims fuzzers replays bench-tools
replays: $(REPLAYS)
tools: $(TOOLS)
sims: $(SIMS)
unit-tests: $(UNIT)
fuzzers: $(FUZZERS)
bench-tools: $(BENCH)

# ---------------------------------------------------------------- single suites

.PHONY: coverage soak test-year test-integration test-cluster test-sim test-sanitize test-threads test-fuzz docs fuzz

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

test-year:
	@deploy/local/deps test
	@$(if $(FAULT),tests/year/with-fault $(FAULT)) tests/run year $(if $(SEED),--seed $(SEED))

docs: $(B)/tests/spec-reference $(B)/bin/orcactl
	@$(B)/bin/orcactl --markdown >docs/reference/commands.md
	@$< >docs/reference/configuration.md

.PHONY: picture
picture: all web
	@deploy/local/deps test
	@tests/python tests/tools/tui_picture.py
	@tests/python tests/tools/web_picture.py
