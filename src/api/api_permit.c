/* api_permit.c - the worker reads users_file itself, because a job outlives its frontend. */
#include "api_permit.h"

#include "permit.h"

/* They last as long as the process. */
static struct permit_context job_context;
static struct permit *job_permit;

static struct users *open_users_of_job(const struct config *c)
{
	struct fault why;
	struct users *users = users_open(config_string(c, "users_file"), &why);

	if (users == NULL)
		return NULL;
	users_use_default_domain(users, c);
	if (config_switch(c, "username_tolower"))
		users_ignore_case(users);
	return users;
}

void api_permit_issue(struct api_request *r)
{
	const struct api_caller *caller = &r->call.caller;
	struct permit login = { .kind = CREDENTIAL_PASSWORD,
		                .id = arena_str(&r->arena, r->in.at[API_FIELD_CREDENTIAL_ID]),
		                .login = caller->name,
		                .holder.name = caller->name };

	(void)credential_by_name(r->in.at[API_FIELD_CREDENTIAL], &login.kind);
	if (caller->token != NULL) {
		login.kind = CREDENTIAL_API_TOKEN;
		login.id = caller->token;
	}
	job_context = (struct permit_context){ r->call.registry, r->config, open_users_of_job(r->config) };
	job_permit = permit_issue(&job_context, &login);
}

const char *api_permit_refusal(struct registry_txn *t)
{
	struct permit_verdict v;

	job_context.registry = t;
	v = permit_judge(&job_context, job_permit);
	return permit_is_refused(v) ? v.reason : NULL;
}
