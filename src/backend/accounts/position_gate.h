/* position_gate.h - holds a frontend's request until this backend's copy of the registry is as new as the frontend's
 * (position_line.h). On the client's loop. */
#ifndef ROOST_BACKEND_POSITION_GATE_H
#define ROOST_BACKEND_POSITION_GATE_H

#include "mail_client.h"
#include "position_line.h"

/* The text of the temporary error with which a session ends after NOTICE_BEHIND. */
#define POSITION_BEHIND_TEXT "this server has not yet received the latest changes of the accounts"

/* Call this whenever C's input begins at a command, before that is read. It consumes the position lines that the copy
 * has reached. False: nothing may be read now. The connection's on_input is then called again, or C receives
 * NOTICE_BEHIND, perhaps from within this call. */
bool position_gate_is_open(struct client *c);

#endif
