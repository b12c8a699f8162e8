layer_sources += files(
  'backup_source.c',
  'restore_mail.c',
  'restore_settings.c',
  'restore_typed.c',
  'undelete_mailboxes.c',
  'verb_backup.c',
  'verb_undelete.c',
)
