/* script_forecast.c - asks a user's master what their active script will do differently with the next messages. */
#include "import_scripts.h"

#include "master_call.h"
#include "script_forecast_wire.h"

static void report_script_findings(const struct import_user *u, const json_t *response)
{
	const json_t *findings = json_object_get(response, "findings");

	for (size_t i = 0; i < json_array_size(findings); i++)
		import_decision(u, NULL, "Sieve script %.*s",
		                BYTES_FMT(bytes_of(json_string_value(json_array_get(findings, i)))));
	if (json_is_false(json_object_get(response, "is_complete")))
		import_decision(u, NULL, "Sieve scripts: more rules may fail; correct these, and check again");
}

void import_scripts_forecast(struct import_job *j, struct import_account *account)
{
	struct import_user u = { .job = j, .account = account };
	struct master_call call;
	json_t *response = NULL;

	if (master_call_open(&call, j->config, account->new_name, &u.why))
		response = master_call_send(&call, SCRIPT_FORECAST_CALL, json_object(), BYTES_NONE, &u.why);
	if (response != NULL)
		report_script_findings(&u, response);
	else if (call.is_too_old)
		import_job_decision(
			j, "the rules of Sieve scripts were not tried, because a server runs an earlier release");
	else
		import_decision(&u, NULL, "Sieve scripts: their rules could not be tried; check again: %s", u.why.what);
	json_decref(response);
	master_call_close(&call);
}
