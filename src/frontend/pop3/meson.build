layer_sources += files(
  'fe_pop3_link.c',
  'fe_pop3_relay.c',
  'fe_pop3_session.c',
)
