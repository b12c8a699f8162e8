layer_sources += files(
  'fe_web.c',
  'fe_web_pages.c',
)
layer_deps += dep_web_files
