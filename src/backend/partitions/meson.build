layer_sources += files(
  'placement.c',
  'routing.c',
)
