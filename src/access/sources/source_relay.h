/* source_relay.h - a frontend's questions about LDAP or SQL, which its login process answers. On a loop's thread. */
#ifndef ROOST_ACCESS_SOURCES_SOURCE_RELAY_H
#define ROOST_ACCESS_SOURCES_SOURCE_RELAY_H

#include "login_channel.h"
#include "map.h"
#include "sources.h"

/* In the frontend. QUESTIONS keeps the calls of ASKER and their answers. */
enum source_result source_relay_ask(struct map *questions, struct source_asker *asker, enum source_question question,
                                    struct bytes name, struct source_answer *answer_r, struct fault *why);
enum source_standing source_relay_recheck(struct map *questions, struct source_asker *asker, struct bytes user,
                                          bool is_fresh);
void source_relay_end(struct map *questions);

/* In the login process: answer a WIRE_SOURCE or WIRE_RECHECK on C. False: call again after the asker's wake. */
bool source_relay_answer(struct source_asker *asker, const struct login_message *request, struct conn *c);

#endif
