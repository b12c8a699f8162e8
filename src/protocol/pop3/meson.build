layer_sources += files(
  'pop3_answer.c',
  'pop3_command.c',
  'pop3_marks.c',
  'pop3_message.c',
  'pop3_reply.c',
  'pop3_ticket.c',
)
