/* frontend_private.h - what the sessions of one frontend share. */
#ifndef ROOST_FRONTEND_PRIVATE_H
#define ROOST_FRONTEND_PRIVATE_H

#include <stdatomic.h>

#include "conn.h"
#include "imap_login.h"
#include "inflight.h"
#include "list.h"
#include "login.h"
#include "map.h"
#include "locations.h"
#include "master_loss.h"
#include "names.h"
#include "readiness.h"
#include "users.h"

/* How long a command or delivery waits for a server that has no master now. */
#define FRONTEND_PATIENCE_MS 30000
/* How often one command is sent again for any reason. After crashes it is less (master_loss.h). */
#define FRONTEND_LOSSES_MAX 4
/* How long a former master may say nothing. One that lives says that it is not the master any more, and what it still
 * owes, at once; from one that is frozen or cut off nothing comes. The next master is asked then: whatever is sent
 * twice is done once, but for changes at backends of an earlier version, which are given longer. */
#define FRONTEND_FORMER_MS 100
#define FRONTEND_FORMER_OWES_MS 1000

/* One loop with its sessions and its idle connections to backends. */
struct fe_shard {
	struct frontend *fe;
	struct loop *loop;
	struct list sessions;     /* struct fe_session */
	struct list disabled;     /* fe_session.c */
	struct map imap_sessions; /* struct fe_imap by id: who waits for something may be gone when it comes */
	struct list links;        /* struct fe_link, in use */
	struct map lmtp_pools;    /* struct lmtp_pool by address */
	size_t lmtp_idle_count;   /* of the links in all of them */
	struct list own_idle;     /* struct fe_link, not in use */
	struct list call_lanes;   /* for operation ids, not in use */
	size_t dialled_again;     /* struct imap_link, of sessions that lost their server, not logged in yet */
	bool is_ending;
};

#define FE_MAX_PARTS 32

struct capabilities;
struct role;

struct frontend {
	const struct config *config;
	const char *name;
	struct role *role; /* which lends: */
	struct loop *home;
	struct loops loops;
	struct users *users;
	struct login_service *login_service;
	struct tls_context *tls, *tls_client;

	const struct fe_part *parts[FE_MAX_PARTS + 1]; /* those that have begun, and NULL */
	size_t part_count;

	struct fe_shard *shards;
	struct locations *locations;
	struct listener *for_workers;      /* only in a login process */
	struct names_source mailbox_names; /* the list's */
	struct name_check *name_check;     /* frontend_names.c */
	struct capabilities *capabilities;
	struct outcomes *outcomes;
	struct mail_path *mail_path;
	bool is_stopping;
	unsigned certificate_reloads; /* requested since the running one began, including it */
	_Atomic uint64_t max_message; /* of the configuration; SIGHUP sets them */
	_Atomic uint64_t progress_ms;
	struct inflight inflight;
	struct http_service *http;
	struct fe_calls *calls;
	struct fe_push *push;
	struct smtp_sessions *smtp_sessions;
	unsigned http_port, https_port; /* 0: not offered */
	atomic_uint_fast64_t imap_sessions, lmtp_sessions, pop3_sessions, logins, login_failures, commands, accepted,
		refused, resent;
	atomic_uint_fast64_t waiting_deliveries; /* under way, after an attempt that failed */
	atomic_uint_fast64_t pop3_homeless;      /* clients whose backend is lost, and who want another one now */
};

struct fe_session;

/* Why a session has to go. */
enum fe_notice {
	FE_NOTICE_STOPPING, /* the frontend ends */
	FE_NOTICE_ENDED,    /* an administrator wants it */
};

/* What an administrator is told of a session; lent while the session has its turn. */
struct fe_session_facts {
	const char *protocol, *user; /* USER is NULL before the login */
	const struct conn *conn;
	const char *server;   /* where its mailbox is; NULL: none is selected */
	struct bytes mailbox; /* internal name */
	const char *client;   /* the name that the client has reported; may be NULL */
};

/* What IMAP, LMTP and POP3 sessions have in common. */
struct fe_session_class {
	void (*notice)(struct fe_session *s, enum fe_notice why);                   /* it is told to go; called once */
	void (*describe)(const struct fe_session *s, struct fe_session_facts *f_r); /* NULL: it is no user's */
	void (*tree_moved)(struct fe_session *s,
	                   struct bytes root); /* as in struct locations_events; NULL: not wanted */
};

struct fe_session {
	struct list in_shard;
	struct fe_shard *shard;
	const struct fe_session_class *class;
	int64_t began; /* seconds since 1970 UTC */
	bool has_notice, is_revoked;
};

/* S, which was just accepted on C, is one of the frontend's from now on, until it leaves by list_remove(). */
void fe_session_begin(struct fe_session *s, const struct fe_session_class *class, struct frontend *fe,
                      const struct conn *c);
void fe_session_notice(struct fe_session *s, enum fe_notice why);
/* End the struct fe_session SESSION, whose permit is revoked. */
void fe_session_revoke(void *session, const char *reason);
/* Append the line of XSESSIONS for S. */
void fe_session_write(struct buffer *to, const struct fe_session *s, const struct fe_session_facts *f);
/* Append and forget the lines of the sessions that have just ended because USER was disabled. */
void fe_sessions_report_disabled(struct fe_shard *shard, const char *user, struct buffer *to);
void fe_sessions_forget_disabled(struct fe_shard *shard);

/* frontend_certificates.c: read tls_public_dir. This blocks. */
void frontend_load_certificates(struct frontend *fe);
/* The same in the background, as the last step of a reload. It logs that the reload is complete. On the home loop. */
void frontend_reload_certificates(struct frontend *fe);
void frontend_examine_certificates(const struct config *c, struct fault_list *to);
bool frontend_check_certificate_keys(const struct config *c, struct fault *why);

/* frontend_moves.c: the `moved` of struct locations_events; ARG is the frontend. */
void frontend_tree_moved(void *arg, struct bytes root);
/* Call FN with a copy of NAME on the loop of each shard, unless the frontend is stopping. On the home loop. */
typedef void fe_shard_fn(struct fe_shard *shard, const char *name);
void frontend_post_to_shards(struct frontend *fe, fe_shard_fn *fn, struct bytes name);
/* Whether the conditions of frontend_status.c leave GATE open. Any thread. */
bool frontend_allows(struct frontend *fe, enum gate gate);
/* For line_session_init(). */
struct line_server frontend_line_server(struct frontend *fe);
/* The names that USER has for mailboxes, with those of the directory (names.h). */
struct names frontend_names(const struct frontend *fe, struct bytes user, bool is_admin);
/* names_to_internal(), with the result in A. It is empty if EXTERNAL is invalid. */
struct bytes fe_internal_name(const struct names *n, struct bytes external, struct arena *a);
extern const struct fe_part fe_names_part;
/* Warn of users who have mailboxes under two names that differ in capitals only. The first call reads the list,
 * in the background. */
void frontend_names_check(struct frontend *fe);
struct fe_shard *fe_shard_of(struct frontend *fe, const struct loop *loop);
/* An id that no other has, chosen at random: 32 hex digits. Backends know by it what they are sent twice. */
#define FRONTEND_ID_SIZE 33
void fe_choose_id(char id_r[FRONTEND_ID_SIZE]);
/* Of one who waits for a server to have a master. Zero-initialise. */
struct fe_wait {
	uint64_t since_ms, deadline_ms;
};
/* How long to wait until the next look, of what may wait until DEADLINE_MS: short while a failover may be under way,
 * then ever longer, since thousands may wait for a server that is gone. */
uint64_t fe_wait_ms(struct fe_wait *w, uint64_t deadline_ms, uint64_t now_ms);

#endif
