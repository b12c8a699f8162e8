layer_sources += files(
  'clamav_client.c',
  'client_curl.c',
  'client_stream.c',
  'http_any.c',
  'http_client.c',
  'imap_client.c',
  'rspamd_client.c',
  'smtp_client.c',
)
layer_deps = [loaded_dep_of['curl']]
