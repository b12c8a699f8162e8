/* quota_answer.c - a root's figures as the QUOTA response, and as a warning. */
#include "quota_answer.h"

#include "domains.h"
#include "imap_writer.h"
#include "mail_quota.h"
#include "quota.h"

void quota_answer_write(struct session *s, const struct quota *q, struct buffer *to)
{
	struct buffer name = { 0 };
	bool has = false;

	names_to_external(&s->user.names, q->root, &name);
	buffer_add_str(to, "* QUOTA ");
	imap_write_mailbox(to, buffer_bytes(&name), s->user.names.is_utf8);
	buffer_add_str(to, " (");
	for (unsigned r = 0; r < QUOTA_ALL_RESOURCES; r++) {
		if (!q->limits.is_limited[r])
			continue;
		buffer_addf(to, "%s%s %llu %llu", has ? " " : "", quota_resource_names[r],
		            (unsigned long long)quota_used(q, r), (unsigned long long)q->limits.limit[r]);
		has = true;
	}
	buffer_add_str(to, ")\r\n");
	buffer_fini(&name);
}

void quota_answer_warn(struct session *s, struct store_view *v, const struct mailbox *m, struct buffer *to)
{
	struct quota q;
	double percent;

	if (domains_quota_of(s->backend->domains, m->name, &q) && quota_is_over(&q)) {
		buffer_add_str(to, "* NO [OVERQUOTA] Domain is over quota\r\n");
		return;
	}
	if (store_view_quota_of(v, m->name, &q, NULL) != STORE_OK)
		return;
	if (quota_is_over(&q)) {
		buffer_add_str(to, "* NO [OVERQUOTA] Mailbox is over quota\r\n");
		return;
	}
	percent = mail_quota_warning(&s->user, &q);
	if (percent > 0)
		buffer_addf(to, "* NO [ALERT] Mailbox is at %.0f%% of quota\r\n", percent);
}
