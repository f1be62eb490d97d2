# The manual as a site: mkdocs build --strict -f tools/site/mkdocs.yml
site_name: Tessera
docs_dir: ../../docs
site_dir: ../../build/site
use_directory_urls: false
# The search of MkDocs' own themes needs a web server, and this site is also opened from the disk.
theme:
  name: null
  custom_dir: theme
# There is no `nav`, because hooks.py takes the menu from the table in docs/index.md.
hooks:
  - hooks.py
markdown_extensions:
  - sane_lists
  - toc:
      permalink: "#"
