layer_sources += files(
  'routing.c',
)
