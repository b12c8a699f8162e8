layer_sources += files(
  'api_token.c',
  'web_session.c',
)
layer_deps = [dep_ssl]
