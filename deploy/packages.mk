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

# Packages for Debian, in DEBDIR: orca-common, orca-master, orca-worker, orcactl; and orca-wasm, after `make wasm`.
# ARCH=arm64: for that architecture, in build/deb-arm64, by a cross compiler; what runs while it builds is this machine's.
DEB_REVISION ?= 1
ARCH ?=
CROSS := $(if $(filter-out $(if $(ARCH),$(shell dpkg --print-architecture)),$(ARCH)),$(ARCH))
DEBDIR ?= $(B)/deb$(CROSS:%=-%)
TRIPLET := $(patsubst arm64,aarch64-linux-gnu,$(CROSS))
BUILT = $(B)$(CROSS:%=/%)
.PHONY: deb cross
deb:
	@deploy/local/deps build deb $(CROSS:%=cross-%)
	@$(MAKE) --no-print-directory all manuals web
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

.PHONY: publishable
publishable:
	@$(if $(filter file,$(origin VERSION)),deploy/release/version --check-tree)

# A signed repository of these packages for any web server: make apt-repo URL=https://packages.example.com [CHANNEL=stable] [KEY=FINGERPRINT].
# With ARCH=arm64 it adds those packages to the same repository.
REPO ?= $(B)/apt
CHANNEL ?= stable
.PHONY: apt-repo
apt-repo: publishable deb
	@deploy/local/deps release
	@deploy/release/apt-repo $(REPO) '$(URL)' '$(CHANNEL)' '$(KEY)' $(DEBDIR)/*.deb

# What a release consists of, in build/release: packages for x86-64 and arm64, an archive for other distributions, changes, signed checksums.
# SINCE=VERSION lists only the changes after that commit, or after a version that ends in a commit hash.
RELEASE := $(B)/release
ARCHIVE = $(RELEASE)/orca-$(VERSION)-linux-$(shell uname -m).tar.gz
.PHONY: release
release: publishable deb
	@deploy/local/deps release
	@rm -rf $(RELEASE) && mkdir -p $(RELEASE)
	@[ "$$(dpkg --print-architecture)" = arm64 ] || $(MAKE) --no-print-directory deb ARCH=arm64
	@cp $(B)/deb/*.deb $(RELEASE)/ && if [ -d $(B)/deb-arm64 ]; then cp $(B)/deb-arm64/*.deb $(RELEASE)/; fi
	@$(MAKE) --no-print-directory install B=$(B) DESTDIR=$(abspath $(RELEASE))/stage PREFIX=/usr/local >/dev/null
	@deploy/release/archive $(RELEASE)/stage $(ARCHIVE)
	@rm -rf $(RELEASE)/stage
	@deploy/release/finish $(abspath $(RELEASE)) '$(VERSION)' '$(KEY)' '$(SINCE)'
