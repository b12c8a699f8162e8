layer_sources += files(
  'threads.c',
)
