layer_sources += files(
  'backend.c',
  'backend_config.c',
  'backend_driver.c',
  'backend_status.c',
  'background_rows.c',
  'call_tables.c',
  'job_search.c',
  'wind_down.c',
)
layer_dirs = ['admin', 'departure', 'addresses', 'core', 'accounts', 'background', 'call', 'cyrus', 'cyrus/receive', 'cyrus/send', 'dav', 'dav/jobs', 'dav/manage', 'dav/properties', 'dav/reports', 'dav/scheduling', 'dav/sharing', 'delivery', 'imap', 'imap/commands', 'imap/session', 'jmap', 'jmap/contacts', 'jmap/mailboxes', 'jmap/objects', 'jmap/push', 'jmap/reading', 'jmap/search', 'jmap/submission', 'jmap/writing', 'lmtp', 'managesieve', 'move', 'outbox', 'pop3', 'queue', 'upkeep']
