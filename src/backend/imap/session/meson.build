layer_sources += files(
  'imap_session.c',
  'long_name.c',
  'session_access.c',
  'session_ahead.c',
  'session_command.c',
  'session_input.c',
  'session_moved.c',
  'session_prefetch.c',
  'session_receive.c',
  'session_threads.c',
)
