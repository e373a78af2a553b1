# Installs the programs, and makes packages and releases; included by ../Makefile.

.PHONY: install

# What lies where once it is installed; packages say otherwise where Debian does.
PREFIX ?= /usr
UNITDIR ?= $(PREFIX)/lib/systemd/system
ZSHDIR ?= $(PREFIX)/share/zsh/site-functions
DOCDIR ?= $(PREFIX)/share/doc/orca
STRIP ?= strip
UNITS := $(wildcard deploy/systemd/*.service deploy/systemd/*.target deploy/systemd/*.path deploy/systemd/*.socket deploy/systemd/*.d/*.conf)
MANUALS := $(wildcard deploy/man/*.[1-8])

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

# Packages for Debian, in DEBDIR: orca-common, orca-master, orca-worker, orcactl; orca-wasm, after `make wasm`; and orca-nixpacks, after `make nixpacks`.
# ARCH=arm64: for that architecture, in build/deb-arm64, by a cross compiler; what runs while it builds is this machine's.
DEB_REVISION ?= 1
ARCH ?=
CROSS := $(if $(filter-out $(if $(ARCH),$(shell dpkg --print-architecture)),$(ARCH)),$(ARCH))
DEBDIR ?= $(B)/deb$(CROSS:%=-%)
TRIPLET := $(patsubst arm64,aarch64-linux-gnu,$(CROSS))
BUILT = $(B)$(CROSS:%=/%)
NIXPACKS = $(BUILT)/nixpacks/release
.PHONY: deb cross nixpacks
nixpacks:
	@$(if $(CROSS),deploy/local/deps cross-$(CROSS))
	@deploy/nixpacks/build $(NIXPACKS) $(TRIPLET)

deb:
	@deploy/local/deps build deb $(CROSS:%=cross-%)
	@$(MAKE) --no-print-directory all manuals web
	@$(if $(CROSS),$(MAKE) --no-print-directory cross)
	@rm -rf $(DEBDIR) && mkdir -p $(DEBDIR)
	@$(MAKE) --no-print-directory install B=$(BUILT) $(if $(CROSS),$(CROSS_CC)) DESTDIR=$(abspath $(DEBDIR))/stage PREFIX=/usr UNITDIR=/lib/systemd/system ZSHDIR=/usr/share/zsh/vendor-completions DOCDIR=/usr/share/doc/orca-common >/dev/null
	@[ ! -e $(NIXPACKS)/bin/nixpacks ] || install -m 0755 $(NIXPACKS)/bin/nixpacks $(DEBDIR)/stage/usr/bin
	@deploy/debian/build $(DEBDIR)/stage $(DEBDIR) $(VERSION) $(DEB_REVISION) $(CROSS) $(if $(CROSS),$(B)/bin)
	@rm -rf $(DEBDIR)/stage

# Cross builds use Clang 22: Debian 12's cross GCC lacks C23, and Clang 19 may leave a union partly uninitialized unless it zeroes all locals.
CROSS_CC = CC='clang-22 --target=$(TRIPLET) --sysroot=$(abspath $(BUILT))/sysroot' STRIP=$(TRIPLET)-strip
cross:
	@deploy/release/sysroot $(CROSS) $(BUILT)/sysroot
	@$(MAKE) --no-print-directory B=$(BUILT) $(CROSS_CC) all
	@rm -rf $(BUILT)/share && cp -r $(B)/share $(BUILT)/share

CHANNEL ?= stable
.PHONY: publishable
publishable:
	@command -v gpg >/dev/null || deploy/local/deps release
	@deploy/release/settings '$(URL)' '$(CHANNEL)' '$(KEY)' >/dev/null
	@$(if $(filter file,$(origin VERSION)),deploy/release/version --check-tree)
	@deploy/local/deps release

# A signed repository of these packages for any web server: make apt-repo URL=https://packages.example.com [CHANNEL=stable] [KEY=FINGERPRINT].
# With ARCH=arm64 it adds those packages to the same repository.
REPO ?= $(B)/apt
.PHONY: apt-repo
apt-repo: publishable
	@$(MAKE) --no-print-directory deb
	@deploy/release/apt-repo $(REPO) '$(URL)' '$(CHANNEL)' '$(KEY)' $(DEBDIR)/*.deb

# The repository and all other downloads, added to RELEASE: make release URL=https://packages.example.com [CHANNEL=stable] [KEY=FINGERPRINT].
# The stable channel requires that `make test-release` has passed with the checked-out files, or UNTESTED=1.
# ARCH=amd64 or ARCH=arm64 builds only that architecture.
# SINCE=VERSION lists only the changes after that commit, or after a version that ends in a commit hash.
RELEASE ?= $(B)/release
RELEASE_ARCHES = $(or $(ARCH),$(sort $(shell dpkg --print-architecture) arm64))
RELEASE_INPUT := $(B)/release-input
.PHONY: release release-architecture
release: publishable
	@rm -rf $(RELEASE_INPUT) && mkdir -p $(RELEASE_INPUT)
	@deploy/release/gate '$(CHANNEL)' '$(UNTESTED)' >$(RELEASE_INPUT)/TESTS.txt
	@deploy/release/changes '$(VERSION)' '$(SINCE)' >$(RELEASE_INPUT)/CHANGES.md
	@[ ! -e .git ] || git --git-dir=.git archive --prefix='orca-$(VERSION)/' -o $(RELEASE_INPUT)/orca-source.tar.gz HEAD
	@for arch in $(RELEASE_ARCHES); do $(MAKE) --no-print-directory release-architecture ARCH=$$arch || exit; done
	@deploy/release/publish $(RELEASE_INPUT) '$(RELEASE)' '$(URL)' '$(CHANNEL)' '$(KEY)' '$(VERSION)-$(DEB_REVISION)'

# Removes a version from a channel of RELEASE: make withdraw URL=https://packages.example.com BROKEN=VERSION [CHANNEL=stable] [KEY=FINGERPRINT].
.PHONY: withdraw
withdraw:
	@$(if $(BROKEN),,echo 'specify the version to withdraw: BROKEN=VERSION' >&2; false)
	@deploy/release/publish --withdraw '$(RELEASE)' '$(URL)' '$(CHANNEL)' '$(KEY)' '$(BROKEN)'

# A cross build also needs this machine's wasmtime, to find the dependencies of orca-wasm.
release-architecture:
	@$(if $(filter-out amd64 arm64,$(ARCH)),echo 'ARCH=$(ARCH): use amd64 or arm64' >&2; false)
	@[ -e $(NIXPACKS)/bin/nixpacks ] || echo 'warning: the release will lack orca-nixpacks: run `make nixpacks ARCH=$(ARCH)` first' >&2
	@deploy/wasm/fetch $(B)/bin
	@$(if $(CROSS),deploy/wasm/fetch $(BUILT)/bin $(firstword $(subst -, ,$(TRIPLET))))
	@$(MAKE) --no-print-directory deb DEBDIR=$(RELEASE_INPUT)/$(ARCH)/deb
	@$(MAKE) --no-print-directory install B=$(BUILT) $(if $(CROSS),$(CROSS_CC)) DESTDIR=$(abspath $(RELEASE_INPUT))/$(ARCH)/stage PREFIX=/usr/local >/dev/null
	@python3 -B deploy/release/downloads.py $(ARCH) $(RELEASE_INPUT)/$(ARCH) $(BUILT) $(B)/release-cache/$(ARCH)
