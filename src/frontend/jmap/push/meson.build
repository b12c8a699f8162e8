layer_sources += files(
  'fe_event_source.c',
  'fe_push.c',
  'fe_push_account.c',
  'fe_push_link.c',
  'fe_push_user.c',
  'fe_websocket.c',
)
