layer_sources += files(
  'search_handlers.c',
)
