layer_sources += files(
  'autoconfig_apple.c',
  'autoconfig_outlook.c',
  'autoconfig_thunderbird.c',
  'public_site.c',
  'xml_text.c',
)
layer_deps = [dep_expat, dep_ssl]
