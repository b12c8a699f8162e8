unit_tests = {
  'imap_again': ['frontend/imap'],
  'reply_outcome': ['frontend/outcomes'],
}
