/* outbox_job.c - the bytes of a job (docs/internals/formats.md, "Sieve"). */
#include "outbox_job.h"

#include "cursor.h"

#define OPERATORS_MARK "-operator"
#define APPROVAL_MARK "-approval:" /* the id follows */

static bool job_sends_mail(enum outbox_kind kind)
{
	return kind == OUTBOX_REDIRECT || kind == OUTBOX_REPLY;
}

static void write_job_recipients(struct buffer *to, const struct bytes *recipients, size_t count)
{
	buffer_add_u32le(to, (uint32_t)count);
	for (size_t i = 0; i < count; i++)
		buffer_add_bytes32(to, recipients[i]);
}

static void write_mailbox_or_mark(struct buffer *to, const struct outbox_job *job)
{
	if (job_sends_mail(job->kind) && job->is_operators) {
		buffer_add_bytes32(to, BYTES_LIT(OPERATORS_MARK));
	} else if (job_sends_mail(job->kind) && job->approval.n > 0) {
		buffer_add_u32le(to, (uint32_t)(sizeof(APPROVAL_MARK) - 1 + job->approval.n));
		buffer_add_str(to, APPROVAL_MARK);
		buffer_add(to, job->approval);
	} else {
		buffer_add_bytes32(to, job->mailbox);
	}
}

static void read_job_mark(struct outbox_job *job)
{
	job->is_operators = false;
	job->approval = BYTES_NONE;
	if (!job_sends_mail(job->kind))
		return;
	job->is_operators = bytes_equal_str(job->mailbox, OPERATORS_MARK);
	if (bytes_starts(job->mailbox, BYTES_LIT(APPROVAL_MARK)))
		job->approval = bytes_from(job->mailbox, sizeof(APPROVAL_MARK) - 1);
	if (job->is_operators || job->approval.n > 0)
		job->mailbox = BYTES_NONE;
}

/* The fallback, the delivery and the marks take fields that the job's kind does not use, so that older
 * members can still read the job. */
void outbox_job_write(struct buffer *to, const struct outbox_job *job)
{
	buffer_add_u8(to, (uint8_t)job->kind);
	buffer_add_u64le(to, job->inbox);
	buffer_add_u32le(to, job->uidvalidity);
	buffer_add_bytes32(to, job->user);
	buffer_add_bytes32(to, job->header);
	buffer_add_bytes32(to, job->text);
	buffer_add_bytes32(to, job->kind == OUTBOX_FILE ? job->fallback : job->sender);
	write_mailbox_or_mark(to, job);
	buffer_add_bytes32(to, job->kind == OUTBOX_REDIRECT ? job->fallback : job->flags);
	if (job->kind == OUTBOX_FILE)
		write_job_recipients(to, &job->delivery, job->delivery.n > 0);
	else
		write_job_recipients(to, job->recipients, job->recipient_count);
	if (job->mailboxid.n > 0)
		buffer_add_bytes32(to, job->mailboxid);
}

bool outbox_job_read(struct bytes value, struct arena *a, struct outbox_job *job_r)
{
	struct cursor c = cursor_of(value);
	struct bytes *recipients;
	uint32_t count;
	uint8_t kind;

	if (!cursor_u8(&c, &kind) || kind < OUTBOX_REDIRECT || kind > OUTBOX_LEARN_HAM ||
	    !cursor_u64le(&c, &job_r->inbox) || !cursor_u32le(&c, &job_r->uidvalidity) ||
	    !cursor_bytes32(&c, value.n, &job_r->user) || !cursor_bytes32(&c, value.n, &job_r->header) ||
	    !cursor_bytes32(&c, value.n, &job_r->text) || !cursor_bytes32(&c, value.n, &job_r->sender) ||
	    !cursor_bytes32(&c, value.n, &job_r->mailbox) || !cursor_bytes32(&c, value.n, &job_r->flags) ||
	    !cursor_u32le(&c, &count) || count > cursor_left(&c) / sizeof(count))
		return false;
	job_r->kind = (enum outbox_kind)kind;
	job_r->fallback = kind == OUTBOX_FILE ? job_r->sender : kind == OUTBOX_REDIRECT ? job_r->flags : BYTES_NONE;
	if (kind == OUTBOX_FILE)
		job_r->sender = BYTES_NONE;
	if (kind == OUTBOX_REDIRECT)
		job_r->flags = BYTES_NONE;
	read_job_mark(job_r);
	job_r->recipients = recipients = arena_array(a, count, sizeof(*recipients));
	job_r->recipient_count = count;
	for (size_t i = 0; i < count; i++) {
		if (!cursor_bytes32(&c, value.n, &recipients[i]))
			return false;
	}
	job_r->delivery = BYTES_NONE;
	if (kind == OUTBOX_FILE && count > 0) {
		job_r->delivery = recipients[0];
		job_r->recipient_count = 0;
	}
	job_r->mailboxid = BYTES_NONE;
	return cursor_at_end(&c) || (cursor_bytes32(&c, value.n, &job_r->mailboxid) && cursor_at_end(&c));
}

struct bytes outbox_job_user(struct bytes value)
{
	struct cursor c = cursor_of(bytes_from(value, sizeof(uint8_t) + sizeof(uint64_t) + sizeof(uint32_t)));
	struct bytes user;

	return cursor_bytes32(&c, value.n, &user) ? user : BYTES_NONE;
}

struct bytes folder_of_user(struct bytes user)
{
	return bytes_starts(user, BYTES_LIT(FOLDER_USER)) ? bytes_from(user, sizeof(FOLDER_USER) - 1) : BYTES_NONE;
}
