/* session_private.h - an IMAP session, for the files that make it up: imap_session.c and session_*.c. */
#ifndef ROOST_BACKEND_IMAP_SESSION_SESSION_PRIVATE_H
#define ROOST_BACKEND_IMAP_SESSION_SESSION_PRIVATE_H

#include "imap_session.h"

#define IMAP_BAD_MAX 10

/* imap_session.c */
void session_say_notice(struct session *s);

/* session_command.c */
struct command *session_command_new(const struct session *s);
/* Of one that is not at hand. */
void session_command_free(struct command *cmd);
/* Refuse CMD, which is parsed, or call its handler. */
enum cmd_step session_dispatch(struct session *s, struct command *cmd);
/* The first N bytes of the input are a command: run it, and take them from the input. */
void session_command(struct session *s, size_t n);
/* The name of that command for suspect.h. */
struct suspect session_suspect(const struct session *s, size_t n);
/* The handler of the command at hand returned STEP. */
void session_stepped(struct session *s, enum cmd_step step);
/* Run the next step of the command at hand, which has waited for its turn or for room in the output. */
void session_continue(struct session *s);
/* loop_fn: a body or a prefetch of SESSION has been read. */
void session_read_ended(void *session);
/* Whether another pipelined command may begin in a slice that ends at UNTIL_NS. If not, session_run() is called again
 * in the user's next turn. */
bool session_has_time(struct session *s, uint64_t until_ns);
/* Tell the news to a client that idles, or that has asked for them at any time; what is too much for one turn in the
 * next. */
void session_tell_news(struct session *s);
void session_free_command(struct session *s);
/* COMMAND, or its beginning, is about to be run or refused: if it asks for another mailbox, the selected one is left
 * first. */
void session_leave_for(struct session *s, struct bytes command);

/* session_prefetch.c. The must_wait() of a login_class. */
bool session_prefetch_login(void *session, struct bytes authcid, struct bytes authzid);

/* session_threads.c. Call HANDLER, after loading the threads if CMD asks for THREADIDs. */
enum cmd_step session_with_threads(struct session *s, struct command *cmd, cmd_fn *handler);

/* session_moved.c. Whether CMD is about a mailbox that is on another server now. */
bool session_names_moved(struct session *s, const struct command *cmd);
/* Answer such a command. */
enum cmd_step session_answer_moved(struct session *s, struct command *cmd);

/* session_ahead.c */
/* Whether input is wanted though a command waits for its commit. */
bool session_may_read_ahead(const struct session *s);
/* Begin the next command behind those that wait. False: it is not complete, or has to wait. */
bool session_read_ahead(struct session *s);
/* No command is at hand: the oldest that has begun takes that place. False: there is none. */
bool session_take_ahead(struct session *s);

/* session_input.c */
void session_input_init(struct session *s, struct backend *b, struct conn *conn);
/* Whether there is input that may be read now (position_gate.h). */
bool session_is_at_position(struct session *s);
/* Take from the input what the session is ready for, until nothing is left or something is waited for. */
void session_run(struct session *s);

/* session_receive.c. Whether the client, who has logged in, is offered X-REPLICATION. */
bool session_may_replicate(const struct session *s);
/* Whether the receiver has taken the next command. */
bool session_receive(struct session *s);

/* Whether it is a frontend's own session, and not one that it has opened for a user. */
bool session_is_of_frontend(const struct session *s);

#endif
