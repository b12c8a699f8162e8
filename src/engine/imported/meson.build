layer_sources += files(
  'imported_type.c',
)
