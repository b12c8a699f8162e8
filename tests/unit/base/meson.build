unit_tests = {
  'backoff': ['base'],
  'base_bytes': ['base'],
  'clock_history': ['base'],
  'config': ['base'],
  'log': ['base'],
  'mailbox_type': ['imap'],
  'metric': ['base'],
  'plain_text': ['base'],
  'process': ['base'],
  'services': ['base'],
  'thread': ['base'],
  'typed_files': ['base'],
}
