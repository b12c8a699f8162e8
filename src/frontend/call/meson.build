layer_sources += files(
  'fe_call_accounts.c',
  'fe_call_login.c',
  'fe_call_send.c',
  'fe_call_service.c',
  'fe_call_turn.c',
)
