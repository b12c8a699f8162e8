layer_sources += files(
  'account.c',
  'account_history.c',
  'account_login.c',
  'address.c',
  'alias_edit.c',
  'change.c',
  'domain.c',
  'drained.c',
  'missing.c',
  'new_accounts.c',
)
