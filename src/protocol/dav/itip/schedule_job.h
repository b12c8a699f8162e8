/* schedule_job.h - the iTIP messages that one change causes, as the text of a job (docs/internals/formats.md). Pure. */
#ifndef ROOST_PROTOCOL_DAV_SCHEDULE_JOB_H
#define ROOST_PROTOCOL_DAV_SCHEDULE_JOB_H

#include "arena.h"
#include "buffer.h"

#define SCHEDULE_MAX_NEWS 20

/* What a REQUEST means for its recipients, since it has the complete event either way. */
struct schedule_news {
	bool is_update; /* they were invited before */
	/* Of an update that leaves the series as it is: the RECURRENCE-IDs of the first changed instances, as words. */
	struct bytes instances;
};

struct schedule_message {
	struct bytes text;              /* a VCALENDAR with a METHOD */
	const struct bytes *recipients; /* mail addresses, without "mailto:" */
	size_t recipient_count;
	bool is_local_only; /* it only shows other attendees' answers, and is never sent by mail */
	struct schedule_news news;
};

struct schedule_job {
	struct bytes id;     /* 32 random hexadecimal digits */
	struct bytes sender; /* the mail address by which the event names the calendar's owner */
	struct bytes uid;    /* of the event */
	const struct schedule_message *messages;
	size_t message_count;
};

/* The text is a mail message, so that every tool can handle it. */
void schedule_job_write(struct buffer *to, const struct schedule_job *job);
/* *JOB_R borrows from TEXT, and lives in A. False: it is no such job. */
bool schedule_job_read(struct bytes text, struct arena *a, struct schedule_job *job_r);

#endif
