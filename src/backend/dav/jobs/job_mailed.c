/* job_mailed.c - the sender remembers which local users have had mail about which meetings, since those users have no
 * collections to remember it in. Only the worker for local users uses the list, so it needs no lock. */
#include "job_pass.h"

#define JOB_MAILED_ATTRIBUTE "mailed"
#define JOB_MAILED_MAX_BYTES (4000 * sizeof(uint64_t))

static uint64_t hash_of_mailed(const struct job_run *r, struct bytes inbox)
{
	struct buffer text = { 0 };
	uint64_t hash;

	buffer_add_bytes32(&text, inbox);
	buffer_add(&text, r->job.uid);
	hash = entry_hash(buffer_bytes(&text));
	buffer_fini(&text);
	return hash;
}

bool job_mailed_load(struct job_run *r)
{
	struct job_pass *p = r->pass;
	struct job_mailed *m = &p->mailed;
	struct mail_error e;
	struct bytes name, stored;

	if (m->is_loaded)
		return true;
	name = dav_collection_name(p->root, MAILBOX_CALENDAR, DAV_OUTBOX, &r->arena);
	m->is_loaded = collection_find(&p->task, name, &m->outbox, &e) &&
	               collection_attribute(&p->task, &m->outbox, BYTES_LIT(COLLECTION_USER),
	                                    BYTES_LIT(JOB_MAILED_ATTRIBUTE), &stored, &e);
	if (m->is_loaded)
		buffer_add(&m->hashes, stored);
	else
		r->why = e.why;
	return m->is_loaded || e.code == MAIL_NO_MAILBOX;
}

bool job_mailed_has(const struct job_run *r, struct bytes inbox)
{
	const uint64_t wanted = hash_of_mailed(r, inbox);
	struct cursor c = cursor_of(buffer_bytes(&r->pass->mailed.hashes));
	uint64_t hash;

	while (cursor_u64le(&c, &hash)) {
		if (hash == wanted)
			return true;
	}
	return false;
}

void job_mailed_add(struct job_run *r, struct bytes inbox)
{
	struct job_mailed *m = &r->pass->mailed;

	buffer_add_u64le(&m->hashes, hash_of_mailed(r, inbox));
	if (m->hashes.n > JOB_MAILED_MAX_BYTES)
		buffer_drop_front(&m->hashes, m->hashes.n - JOB_MAILED_MAX_BYTES);
	m->has_changed = m->is_loaded;
}

/* A failure must not hold up the mail. It only matters for recipients who later get calendars. */
void job_mailed_save(struct job_pass *p)
{
	struct job_mailed *m = &p->mailed;
	const struct attribute_change change = { .user = BYTES_LIT(COLLECTION_USER),
		                                 .name = BYTES_LIT(JOB_MAILED_ATTRIBUTE),
		                                 .value = buffer_bytes(&m->hashes),
		                                 .is_set = true };
	const struct attribute_changes changes = { .at = &change, .count = 1 };
	struct mail_error e;

	if (m->has_changed)
		m->has_changed = !collection_set_attributes(&p->task, &m->outbox, changes, NULL, &e);
}
