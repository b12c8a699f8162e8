/* fe_part.h - the row by which a part plugs into a frontend or a login process.
 *
 * frontend.c lists the rows of the core, and the program adds one row for each wing (frontend.h). Every member except
 * `processes` is optional. */
#ifndef ROOST_FRONTEND_CORE_FE_PART_H
#define ROOST_FRONTEND_CORE_FE_PART_H

#include "frontend_private.h"
#include "role.h"

struct http_exchange;
struct web_mount;

enum fe_processes { FE_IN_FRONTEND = 1, FE_IN_LOGIN = 2, FE_IN_BOTH = FE_IN_FRONTEND | FE_IN_LOGIN };

#define FE_NEEDS(...) \
	.needs = (const struct fe_part *const[]) \
	{ \
		__VA_ARGS__, NULL \
	}
#define FE_SERVICES(...) \
	.services = (const struct role_service[]) \
	{ \
		__VA_ARGS__, \
		{ \
			.key = NULL \
		} \
	}
#define FE_JOBS(...) \
	.jobs = (struct runner_job *const[]) \
	{ \
		__VA_ARGS__, NULL \
	}
#define FE_CHECKS(...) \
	.checks = (config_check_fn *const[]) \
	{ \
		__VA_ARGS__, NULL \
	}

struct fe_part {
	enum fe_processes processes;
	const struct fe_part *const *needs; /* these come before it, in the processes that they name */
	const struct role_service *services;
	config_check_fn *const *checks;
	const struct web_mount *mounts; /* fe_web.h */
	struct runner_job *const *jobs; /* runner.h; they start after STARTED, with the frontend as their ARG */

	/* The steps of struct role_class, on the main thread. No other function of a row is called before its BEGIN,
	 * and STOP and CLOSE follow even if BEGIN fails. These run in the order of the rows: */
	bool (*begin)(struct frontend *fe, struct fault *why);
	void (*succeed)(struct frontend *fe);
	void (*started)(struct frontend *fe);
	void (*reloaded)(struct frontend *fe);
	/* These run in the reverse order: */
	void (*retire)(struct frontend *fe);
	void (*stop)(struct frontend *fe);
	void (*close)(struct frontend *fe);

	/* The process stops, and SHARD's sessions have been notified. On its loop, in the order of the rows. */
	void (*end_shard)(struct fe_shard *shard);
	/* Append members to the status of the process, or a frontend's metrics. Any thread. */
	void (*status_json)(struct frontend *fe, struct buffer *to);
	void (*metrics)(struct frontend *fe, struct buffer *to);
	/* The admin port was asked to check whether this host accepts mail. On its loop. */
	void (*begin_trial)(struct frontend *fe, bool is_thorough);

	/* tls_public_dir has been read again. On a thread that may block. */
	void (*examine_certificates)(struct frontend *fe);
	/* That has finished. On the main thread. */
	void (*certificates_reloaded)(struct frontend *fe);

	/* The remaining hooks run on the loop of a session. */

	/* For IMAP's JMAPACCESS (fe_jmap_service.h). */
	bool (*has_jmap_account)(const struct frontend *fe, struct bytes user);
	bool (*add_jmap_url)(const struct frontend *fe, const struct conn *c, struct buffer *to);
	/* An administrator ends the sessions of USER. */
	void (*end_sessions)(struct frontend *fe, struct bytes user);
	/* Append the envelope sender under which LMTP delivers mail from SENDER. */
	void (*restore_sender)(const struct config *config, struct bytes sender, struct buffer *to);
	/* LMTP has received the probe ID (probe_address.h). MESSAGE is borrowed. */
	void (*receive_probe)(struct fe_shard *shard, struct bytes id, struct bytes message);
	/* An MTA on this host must not let the message QUEUE_ID expire. The id is borrowed, and may be invalid. */
	void (*hold_message)(struct frontend *fe, struct bytes queue_id);
	/* In a login process, take over C, whose input begins with a complete WIRE_HTTP. */
	void (*accept_relayed_http)(struct frontend *fe, struct conn *c, bool is_console);
	/* Respond to a user's request for "/". False: the request is not for this part. */
	bool (*serve_root)(struct frontend *fe, struct http_exchange *x);
};

/* Run the following statement for each PART of FE that has begun and sets MEMBER. */
#define FE_PARTS_EACH(part, fe, member) \
	for (const struct fe_part *const *row_ = (fe)->parts, *part; (part = *row_) != NULL; row_++) \
		if (part->member != NULL)

#endif
