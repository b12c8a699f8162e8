layer_sources += files(
  'last_logins.c',
  'user_job.c',
  'verb_user.c',
  'verb_user_change.c',
  'verb_user_create.c',
  'verb_user_list.c',
)
