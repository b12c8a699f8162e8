unit_tests = {
  'column': ['mail'],
  'ledger': ['mail'],
  'mail_changes': ['mail'],
  'mail_query': ['mail'],
  'mail_rights': ['mail'],
  'sort_keys': ['mail', 'store', 'index'],
  'uid_list': ['mail'],
}
