/* copy_proof.c - verifies with the frontend's probes (mail_path.h) what Postfix does not document about its queue
 * files.
 *
 * 1. The file that Postfix has delivered equals the milter's copy, except for its sizes and its marked recipient.
 * 2. The sizes that the service has computed are Postfix's.
 * 3. Postfix delivers that copy when it is put into the queue. The frontend discards it, like any late probe.
 *
 * An open descriptor keeps each file readable after Postfix has removed it. A probe that is deferred proves nothing. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clock.h"
#include "copy_service.h"
#include "file.h"
#include "probe_address.h"

#define PROOF_INTERVAL_MS 600000
#define PROOF_TIMEOUT_MS 60000

bool copy_is_probe(const struct postfix_envelope *e)
{
	return e->sender.n == 0 && e->recipient_count == 1 && probe_address_id(e->recipients[0], NULL);
}

void copy_proof_begin(struct copy_service *s, const char *id, int fd, struct bytes copy)
{
	struct copy_proof *p = &s->proof;

	(void)pthread_mutex_lock(&s->lock);
	s->probe_ms = clock_mono_ms();
	if (p->stage == PROOF_IDLE && (s->proved_ms == 0 || s->probe_ms >= s->proved_ms + PROOF_INTERVAL_MS) &&
	    (p->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0) {
		p->stage = PROOF_AWAITS_ORIGINAL;
		p->began_ms = s->probe_ms;
		(void)snprintf(p->id, sizeof(p->id), "%s", id);
		buffer_add(&p->copy, copy);
	}
	(void)pthread_mutex_unlock(&s->lock);
}

static void set_proof_stage(struct copy_service *s, enum copy_proof_stage stage)
{
	if (stage == PROOF_IDLE) {
		file_close(&s->proof.fd);
		buffer_fini(&s->proof.copy);
	}
	(void)pthread_mutex_lock(&s->lock);
	s->proof.stage = stage;
	(void)pthread_mutex_unlock(&s->lock);
}

/* FAILURE is NULL if the proof has succeeded. */
static void end_proof(struct copy_service *s, const struct fault *failure)
{
	(void)pthread_mutex_lock(&s->lock);
	copy_trouble_set(&s->no_proof, failure);
	s->proved_ms = failure == NULL ? clock_mono_ms() : 0;
	(void)pthread_mutex_unlock(&s->lock);
	set_proof_stage(s, PROOF_IDLE);
}

static bool check_delivered_file(const struct copy_proof *p, struct fault *why)
{
	struct buffer delivered = { 0 }, progress = { 0 }, refreshed = { 0 };
	struct postfix_envelope now, before;
	struct arena a = { 0 };
	bool ok = copy_spool_read(p->fd, &delivered, why);

	(void)postfix_file_read(buffer_bytes(&delivered), &a, &now);
	(void)postfix_file_read(buffer_bytes(&p->copy), &a, &before);
	postfix_file_write_progress(&now, &progress);
	buffer_add(&refreshed, buffer_bytes(&p->copy));
	if (ok && (!postfix_file_apply_progress(&refreshed, buffer_bytes(&progress)) ||
	           !bytes_equal(buffer_bytes(&refreshed), buffer_bytes(&delivered))))
		ok = fault_set(why, FAULT_OPERATOR,
		               "a queue file has changed after its copy; is there a later milter?");
	if (ok && !postfix_file_sizes_agree(now.sizes, before.sizes))
		ok = fault_set(why, FAULT_OPERATOR, "Postfix writes other sizes into a queue file than its copy has");
	if (ok && now.recipient_count > 0)
		ok = fault_set(why, FAULT_OPERATOR,
		               "Postfix has removed a probe without marking its recipient as done");
	buffer_fini(&delivered);
	buffer_fini(&progress);
	buffer_fini(&refreshed);
	arena_fini(&a);
	return ok;
}

static bool send_probe_copy(struct copy_proof *p, struct fault *why)
{
	char path[64];

	(void)snprintf(path, sizeof(path), COPY_ARRIVING_DIR "/%s", p->id);
	file_close(&p->fd);
	if (!copy_spool_write_arriving(p->id, false, buffer_bytes(&p->copy), why) ||
	    (p->fd = file_open(path, O_RDONLY, 0, why)) < 0 || !copy_spool_admit(p->id, false, why))
		return false;
	p->began_ms = clock_mono_ms();
	(void)copy_spool_wake_postfix();
	return true;
}

static bool has_postfix_ignored(const struct copy_proof *p, bool is_late)
{
	return p->stage == PROOF_AWAITS_COPY &&
	       (file_exists_in("corrupt", p->id) ||
	        (is_late && file_exists_in("incoming", p->id) && copy_spool_wake_postfix()));
}

void copy_proof_continue(struct copy_service *s)
{
	struct copy_proof *p = &s->proof;
	bool is_idle, is_late;
	struct fault why;
	struct stat st;

	(void)pthread_mutex_lock(&s->lock);
	is_idle = p->stage == PROOF_IDLE;
	(void)pthread_mutex_unlock(&s->lock);
	if (is_idle)
		return;
	is_late = clock_mono_ms() >= p->began_ms + PROOF_TIMEOUT_MS;
	if (fstat(p->fd, &st) == 0 && st.st_nlink == 0) {
		if ((st.st_mode & S_IXUSR) == 0) /* Postfix has not accepted it */
			set_proof_stage(s, PROOF_IDLE);
		else if (!check_delivered_file(p, &why) ||
		         (p->stage == PROOF_AWAITS_ORIGINAL && !send_probe_copy(p, &why)))
			end_proof(s, &why);
		else if (p->stage == PROOF_AWAITS_ORIGINAL)
			set_proof_stage(s, PROOF_AWAITS_COPY);
		else
			end_proof(s, NULL);
	} else if (has_postfix_ignored(p, is_late)) {
		(void)file_remove_in("corrupt", p->id, NULL);
		(void)file_remove_in("incoming", p->id, NULL);
		(void)fault_set(&why, FAULT_OPERATOR, "Postfix does not deliver a copy that is put into its queue");
		end_proof(s, &why);
	} else if (is_late) {
		set_proof_stage(s, PROOF_IDLE);
	}
}
