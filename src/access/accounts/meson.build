layer_sources += files(
  'account.c',
  'account_login.c',
  'change.c',
  'domain.c',
  'drained.c',
)
