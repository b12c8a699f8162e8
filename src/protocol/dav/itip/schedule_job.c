/* schedule_job.c - after a fixed header, each field is a line with its name and length, and then its bytes. */
#include "schedule_job.h"

#include "arena_grow.h"
#include "mime_syntax.h"

#define JOB_HEADER "Subject: Scheduling messages\r\nContent-Type: application/x-roost-schedule-job\r\n\r\n"

static void add_job_field(struct buffer *to, const char *name, struct bytes value)
{
	buffer_addf(to, "%s %zu\r\n", name, value.n);
	buffer_add(to, value);
	buffer_add_str(to, "\r\n");
}

void schedule_job_write(struct buffer *to, const struct schedule_job *job)
{
	buffer_add_str(to, JOB_HEADER);
	add_job_field(to, "id", job->id);
	add_job_field(to, "sender", job->sender);
	add_job_field(to, "uid", job->uid);
	for (size_t i = 0; i < job->message_count; i++) {
		const struct schedule_message *m = &job->messages[i];

		add_job_field(to, m->is_local_only ? "local" : "message", m->text);
		if (m->news.is_update)
			add_job_field(to, "update", m->news.instances);
		for (size_t k = 0; k < m->recipient_count; k++)
			add_job_field(to, "to", m->recipients[k]);
	}
}

/* *TEXT advances only if it begins with a complete field NAME. */
static bool take_job_field(struct bytes *text, const char *name, struct bytes *value_r)
{
	struct bytes rest = *text;
	const struct bytes line = mime_take_line(&rest, NULL);
	const size_t space = bytes_find(line, ' ');
	uint64_t length;

	if (!bytes_equal_str(bytes_sub(line, 0, space), name) ||
	    !bytes_to_u64(bytes_from(line, space + 1), rest.n, &length) ||
	    !bytes_starts(bytes_from(rest, length), BYTES_LIT("\r\n")))
		return false;
	*value_r = bytes_sub(rest, 0, length);
	*text = bytes_from(rest, length + 2);
	return true;
}

static bool take_job_message(struct bytes *text, struct arena *a, struct schedule_message *m)
{
	struct bytes *recipients = NULL, recipient;
	size_t cap = 0;

	*m = (struct schedule_message){ 0 };
	m->is_local_only = take_job_field(text, "local", &m->text);
	if (!m->is_local_only && !take_job_field(text, "message", &m->text))
		return false;
	m->news.is_update = take_job_field(text, "update", &m->news.instances);
	while (take_job_field(text, "to", &recipient)) {
		recipients = arena_grow(a, recipients, m->recipient_count, &cap, sizeof(*recipients));
		recipients[m->recipient_count++] = recipient;
	}
	m->recipients = recipients;
	return true;
}

bool schedule_job_read(struct bytes text, struct arena *a, struct schedule_job *job_r)
{
	struct schedule_message *messages = NULL, message;
	size_t cap = 0;

	*job_r = (struct schedule_job){ 0 };
	if (!bytes_starts(text, BYTES_LIT(JOB_HEADER)))
		return false;
	text = bytes_from(text, sizeof(JOB_HEADER) - 1);
	if (!take_job_field(&text, "id", &job_r->id) || !take_job_field(&text, "sender", &job_r->sender) ||
	    !take_job_field(&text, "uid", &job_r->uid))
		return false;
	while (take_job_message(&text, a, &message)) {
		messages = arena_grow(a, messages, job_r->message_count, &cap, sizeof(*messages));
		messages[job_r->message_count++] = message;
	}
	job_r->messages = messages;
	return text.n == 0;
}
