/* judge_site.c - the domains' signatures and unfinished deletions, and the public certificate of each MX. */
#include "health_private.h"

#define DKIM_REPLACEMENT \
	"`roost dkim show` marks such keys. Run `roost dkim rotate`, publish the record, and run `roost dkim activate`."

static void judge_unsigned_domains(struct health *h, const json_t *domains)
{
	const long long count = health_number(domains, "count");
	const char *first = json_get_text(domains, "first");
	struct health_finding p = { HEALTH_WARNING, PROBLEM_dkim_key_missing, "dkim",
		                    .advice = "Run `roost dkim create`, or import an existing key, and publish the "
		                              "records that `roost dns` prints." };

	if (count <= 0)
		return;
	if (count == 1)
		p.text = health_say(h, "The mail of %s is not signed: it has no DKIM key", first);
	else
		p.text = health_say(h, "The mail of %lld domains, such as %s, is not signed: they have no DKIM key",
		                    count, first);
	health_add(h, p);
}

static void judge_deleting_domains(struct health *h, const json_t *domains)
{
	const long long count = health_number(domains, "count");
	const char *first = json_get_text(domains, "first");
	struct health_finding p = {
		HEALTH_WARNING, PROBLEM_domain_deletion_unfinished, "domains",
		.advice = "Unless it is still running, repeat `roost domain delete DOMAIN --purge --yes`."
	};

	if (count <= 0)
		return;
	if (count == 1)
		p.text = health_say(h, "The deletion of %s is unfinished", first);
	else
		p.text = health_say(h, "The deletion of %lld domains, such as %s, is unfinished", count, first);
	health_add(h, p);
}

static void judge_mx_certificate(struct health *h, struct health_daemon *f)
{
	const char *name = json_get_text(f->page, "untrusted_mx");

	if (name[0] == '\0')
		return;
	health_blame(h, f, HEALTH_WARNING, PROBLEM_mx_certificate_untrusted,
	             health_say(h, "Postfix on %s (%s) presents no public certificate for %s", health_host(h, f),
	                        f->name, name),
	             "Senders that have cached an enforced MTA-STS policy cannot deliver there. Run `roost setup` "
	             "there. It keeps a certificate that you have given to Postfix, so renew or remove that.");
}

static void judge_site_domain(struct health *h, const struct health_daemon *f)
{
	const char *domain = json_get_text(json_object_get(f->page, "mail_path"), "lost_domain");
	struct health_finding p = {
		HEALTH_WARNING, PROBLEM_site_domain_lost, domain,
		.advice = "Renew the domain and publish the records of `roost dns`, or move the site to another one: "
			  "roost setup move DOMAIN"
	};

	if (domain[0] == '\0')
		return;
	p.text = health_say(h, "%s no longer has an MX record, so other sites may refuse forwarded mail and alerts",
	                    domain);
	health_add(h, p);
}

static const char *name_tallied_domains(struct health *h, const json_t *domains)
{
	return health_say(h, "%s%s", json_get_text(domains, "first"),
	                  health_number(domains, "count") > 1 ? " and of other domains" : "");
}

static void judge_dkim_encryption(struct health *h, struct health_daemon *frontend)
{
	const json_t *login = json_object_get(frontend->page, "login_process"),
		     *page = login != NULL ? login : frontend->page;
	const json_t *unreadable = json_object_get(page, "unreadable_dkim_keys");
	const json_t *unencrypted = json_object_get(page, "unencrypted_dkim_keys");

	if (unreadable != NULL)
		health_blame(
			h, frontend, HEALTH_CRITICAL, PROBLEM_dkim_key_unreadable,
			health_say(h, "%s cannot decrypt a DKIM key of %s", frontend->name,
		                   name_tallied_domains(h, unreadable)),
			"Mail that needs it is deferred. Give all login processes and admin.conf the same dkim_secret, and "
			"reload the frontends. If the secret is lost, replace the key. " DKIM_REPLACEMENT);
	if (unencrypted != NULL)
		health_add(h, (struct health_finding){ HEALTH_NOTICE, PROBLEM_dkim_key_unencrypted, "dkim",
		                                       health_say(h, "The backends can read a DKIM key of %s",
		                                                  name_tallied_domains(h, unencrypted)),
		                                       "It was stored without dkim_secret. " DKIM_REPLACEMENT });
}

static void judge_delete_right(struct health *h)
{
	const struct health_daemon *lacking = NULL;
	bool has_cyrus = false;

	HEALTH_EACH (s, h->servers, h->server_count) {
		has_cyrus = has_cyrus || s->is_cyrus;
		HEALTH_EACH (m, s->members, s->count) {
			if (lacking == NULL && json_is_true(json_object_get(m->page, "lacks_deleteright")))
				lacking = m;
		}
	}
	if (has_cyrus && lacking != NULL)
		health_add(
			h,
			(struct health_finding){
				HEALTH_NOTICE, PROBLEM_deleteright_unset, "rights",
				health_say(h, "On %s the right d also allows deleting a folder, unlike in Cyrus",
		                           lacking->name),
				"Set deleteright on all backends and frontends as in Cyrus, whose default is c, and reload them." });
}

void judge_site(struct health *h)
{
	judge_delete_right(h);
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		judge_unsigned_domains(h, json_object_get(f->page, "unsigned_domains"));
		judge_deleting_domains(h, json_object_get(f->page, "deleting_domains"));
		judge_dkim_encryption(h, f);
		judge_mx_certificate(h, f);
		judge_site_domain(h, f);
	}
}
