/* login_text.h - the messages of login_wire.h as lines, such as "kind=3 id=1 service=imap name=ann data=secret".
 * Texts that are sent are percent-encoded. A word without "=" is sent as it is, before its message. */
#ifndef ROOST_TESTS_LOGIN_TEXT_H
#define ROOST_TESTS_LOGIN_TEXT_H

#include "buffer.h"

void login_text_encode(struct bytes line, struct buffer *to);
/* Move the complete messages from IN to TO. Members that are 0 or empty are left out. */
void login_text_decode(struct buffer *in, struct buffer *to);

#endif
