layer_sources += files(
  'api_token.c',
  'backend_login.c',
  'dkim_keys.c',
  'dkim_secret.c',
  'factor_check.c',
  'factor_enrol.c',
  'frontend_records.c',
  'login_secret.c',
  'login_ticket.c',
  'permit.c',
  'permit_wire.c',
  'reset_link.c',
  'sealed_text.c',
  'stream_ticket.c',
  'ticket_store.c',
  'web_session.c',
)
layer_deps = [dep_ssl, dep_xxhash]
