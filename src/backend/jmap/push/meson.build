layer_sources += files(
  'account_watch.c',
  'push_credential.c',
  'push_handlers.c',
  'push_origins.c',
  'push_round.c',
  'push_search.c',
  'push_sender.c',
  'push_service.c',
  'push_target.c',
)
