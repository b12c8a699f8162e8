layer_sources += files(
  'frontend.c',
  'frontend_status.c',
)
layer_dirs = ['accounts', 'call', 'core', 'dav', 'http', 'imap', 'imap/operations', 'jmap', 'jmap/push', 'link', 'lmtp', 'locations', 'login', 'managesieve', 'mta', 'outcomes', 'policy', 'path', 'pop3', 'queue', 'web']
