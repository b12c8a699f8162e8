layer_sources += files(
  'cmd_acl.c',
  'cmd_acl_list.c',
  'cmd_folder.c',
  'cmd_group.c',
  'cmd_read_state.c',
  'cmd_user_share.c',
  'folder_admin.c',
  'folder_aliases.c',
  'grantee.c',
)
