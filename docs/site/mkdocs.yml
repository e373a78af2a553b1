site_name: orca manual
docs_dir: ..
site_dir: ../../build/docs-site
strict: true
use_directory_urls: false
hooks: [site_hooks.py]

theme:
  name: material
  font: false
  features: [navigation.top, search.highlight]

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true, toc_depth: 3}
