unit_tests = {
  'imap_again': ['frontend'],
}
