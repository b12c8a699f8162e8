layer_sources += files(
  'adopt_imported.c',
  'cyrus_copy.c',
  'cyrus_copy_mailbox.c',
  'cyrus_copy_remote.c',
  'cyrus_copy_user.c',
  'cyrus_fit.c',
  'move_out.c',
)
