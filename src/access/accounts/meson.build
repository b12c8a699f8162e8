layer_sources += files(
  'account.c',
  'account_history.c',
  'address.c',
  'alias_edit.c',
  'account_login.c',
  'change.c',
  'domain.c',
  'drained.c',
  'missing.c',
)
