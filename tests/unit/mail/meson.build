unit_tests = {
  'column': ['mail'],
  'ledger': ['mail'],
  'mail_changes': ['mail'],
  'mail_query': ['mail'],
  'mail_rights': ['mail'],
  'uid_list': ['mail'],
}
