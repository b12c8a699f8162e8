layer_sources += files(
  'email_create.c',
  'email_edit.c',
  'email_goal.c',
  'email_immutable.c',
  'email_import.c',
  'email_plan.c',
  'email_set.c',
  'writing_handlers.c',
)
