layer_sources += files(
  'maildrop.c',
  'maildrop_reopen.c',
  'pop3_login.c',
  'pop3_prefetch.c',
  'pop3_session.c',
  'pop3_transaction.c',
  'uidl.c',
)
