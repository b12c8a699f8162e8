layer_sources += files(
  'backend.c',
  'backend_config.c',
  'backend_ready.c',
  'backend_status.c',
  'background_rows.c',
  'call_tables.c',
  'clients.c',
  'job_search.c',
  'member_calls.c',
  'recent.c',
  'wind_down.c',
)
layer_dirs = ['accounts', 'background', 'call', 'cyrus', 'cyrus/receive', 'cyrus/send', 'dav', 'dav/jobs', 'dav/manage', 'dav/properties', 'dav/reports', 'dav/scheduling', 'dav/sharing', 'delivery', 'imap', 'imap/commands', 'imap/session', 'jmap', 'jmap/contacts', 'jmap/mailboxes', 'jmap/objects', 'jmap/push', 'jmap/reading', 'jmap/search', 'jmap/submission', 'jmap/writing', 'lmtp', 'managesieve', 'move', 'outbox', 'partitions', 'pop3', 'queue', 'upkeep']
