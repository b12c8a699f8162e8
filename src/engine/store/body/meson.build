layer_sources += files(
  'body.c',
  'body_journal.c',
  'body_slow.c',
  'body_stored.c',
)
