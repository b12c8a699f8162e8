layer_sources += files(
  'compose.c',
  'compose_content.c',
  'compose_field.c',
  'compose_part.c',
)
