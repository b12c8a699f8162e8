layer_sources += files(
  'backend.c',
  'backend_config.c',
  'client.c',
  'client_origin.c',
  'crash.c',
  'email_id.c',
  'member_calls.c',
  'number_list.c',
  'recent.c',
  'renewal.c',
  'shard.c',
  'upload_pace.c',
  'user_names.c',
  'watchers.c',
  'wind_down.c',
)
layer_deps = [dep_curl]
layer_dirs = ['accounts', 'cyrus', 'cyrus/receive', 'cyrus/send', 'delivery', 'imap', 'imap/commands', 'lmtp', 'managesieve', 'move', 'outbox', 'partitions', 'pop3']
