# hooks.py adds the manual's pages, and takes the navigation from its index pages.
site_name: Cairn
site_description: Checkpoint/restart for MPI programs, serial programs and job scripts
docs_dir: static
use_directory_urls: false # so that the pages can also be read without a server
hooks: [hooks.py]
extra_css: [manual.css]
extra:
  generator: false
theme:
  name: material
  custom_dir: theme
  font: false # the theme would load its fonts from another host
  features: [navigation.tabs, navigation.tabs.sticky, navigation.top, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: { icon: material/weather-night, name: Dark colours }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: { icon: material/weather-sunny, name: Light colours }
plugins:
  - search:
      separator: '[\s,:;=()"/]+' # not the hyphen, so that an option is one word
