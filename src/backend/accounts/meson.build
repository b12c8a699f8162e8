layer_sources += files(
  'account_stamp.c',
  'last_login.c',
  'provisioner.c',
  'server_addresses.c',
  'user_jobs.c',
  'user_part.c',
  'user_plan.c',
)
