layer_sources += files(
  'cmd_user.c',
  'cmd_user_access.c',
  'cmd_user_change.c',
  'cmd_user_create.c',
  'cmd_user_import_logins.c',
  'cmd_user_list.c',
  'cmd_user_passwd.c',
  'last_logins.c',
  'user_job.c',
  'user_logins.c',
)
