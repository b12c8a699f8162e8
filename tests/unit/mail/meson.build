unit_tests = {
  'mail_changes': ['mail'],
  'mail_rights': ['mail'],
}
