layer_sources += files(
  'cmd_graphs.c',
  'cmd_history.c',
  'cmd_session.c',
  'cmd_slowed.c',
  'cmd_status.c',
  'cmd_test_alert.c',
  'cmd_top.c',
  'cmd_wait.c',
  'murder_health.c',
  'status_path.c',
  'top_screen.c',
)
