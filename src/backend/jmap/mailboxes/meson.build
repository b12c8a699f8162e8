layer_sources += files(
  'mailboxes_handlers.c',
)
