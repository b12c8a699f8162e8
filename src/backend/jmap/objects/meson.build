layer_sources += files(
  'objects_handlers.c',
)
