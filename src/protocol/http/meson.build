layer_sources += files(
  'http_head.c',
)
