/* login_turn.h - lets a login wait at the gate of its address (address_gate.h). All on the login's loop. */
#ifndef ROOST_LOGIN_LOGIN_TURN_H
#define ROOST_LOGIN_LOGIN_TURN_H

#include "address_gate.h"
#include "login.h"

/* IS_KNOWN: the user has logged in from this address. */
void login_turn_begin(struct login *l, bool is_known);
/* After GATE_WAITS, the caller starts the login's timer for *WAIT_MS_R. An admission makes it expire earlier. */
enum gate_state login_turn_poll(struct login *l, uint64_t *wait_ms_r);
bool login_turn_is_of_known_user(const struct login *l);
/* After the admission: whether the same password has already failed from this address. */
bool login_turn_is_repetition(const struct login *l);
/* Returns whether the attempt was a guess. It need not have begun a turn. */
bool login_turn_end(struct login *l, enum gate_outcome outcome);

#endif
