layer_sources += files(
  'cmd_user.c',
  'cmd_user_change.c',
  'cmd_user_create.c',
  'cmd_user_list.c',
  'last_logins.c',
  'user_job.c',
)
