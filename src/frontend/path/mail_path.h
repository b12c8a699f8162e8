/* mail_path.h - proves that mail can pass through this host (docs/reference/status.md).
 *
 * While mail_programs_file is set, a thread runs rounds. A round checks each program of that file, and sends one probe
 * message each way through Postfix. A probe returns by LMTP, and is relayed to the master of each server. */
#ifndef ROOST_FRONTEND_PATH_MAIL_PATH_H
#define ROOST_FRONTEND_PATH_MAIL_PATH_H

#include "frontend_private.h"

extern const struct fe_part mail_path_part;

/* Whether the probe ID is being sent, and its recipient has yet to be accepted. Any thread. */
bool mail_path_awaits(struct mail_path *p, struct bytes id);
/* The probe ID has come back as MESSAGE, which is borrowed. One that is not awaited is ignored. On SH's loop. */
void mail_path_receive(struct fe_shard *sh, struct bytes id, struct bytes message);

/* Check within seconds whether users can send mail, unless that has just been done (path_trial.c). A trial that
 * IS_THOROUGH also greets the ports for users, and starts a round. */
void mail_path_begin_trial(struct frontend *fe, bool is_thorough);
/* A client has connected to one of those ports. Any thread. */
void mail_path_count_client(struct mail_path *p);

/* Append "mail_path" to a JSON object, or the metrics; nothing unless mail_programs_file exists. Any thread. */
void mail_path_json(struct frontend *fe, struct buffer *to);
void mail_path_metrics(struct frontend *fe, struct buffer *to);

#endif
