layer_sources += files(
  'body.c',
  'body_archived.c',
  'body_journal.c',
  'body_slow.c',
  'body_stored.c',
  'body_suspect.c',
)
