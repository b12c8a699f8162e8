layer_sources += files(
  'cmd_undelete.c',
  'deleted_list.c',
  'deleted_window.c',
  'expunged_list.c',
  'undelete_items.c',
  'undelete_mailboxes.c',
  'undelete_messages.c',
  'undelete_names.c',
  'undelete_overview.c',
  'undelete_owner.c',
  'undelete_user.c',
)
