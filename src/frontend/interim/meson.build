layer_sources += files(
  'interim.c',
  'interim_questions.c',
  'interim_registry.c',
  'key_ranges.c',
)
