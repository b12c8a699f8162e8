layer_sources += files(
  'sources.c',
)
