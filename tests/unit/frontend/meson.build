unit_tests = {
  'imap_again': ['frontend'],
  'reply_outcome': ['frontend'],
}
