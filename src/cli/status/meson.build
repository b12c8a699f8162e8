layer_sources += files(
  'murder_health.c',
  'top_screen.c',
  'verb_session.c',
  'verb_status.c',
  'verb_top.c',
  'verb_wait.c',
)
