layer_sources += files(
  'api_token.c',
  'dkim_keys.c',
  'factor_check.c',
  'factor_enrol.c',
  'permit.c',
  'reset_link.c',
  'stream_ticket.c',
  'web_session.c',
)
layer_deps = [dep_ssl, dep_xxhash]
