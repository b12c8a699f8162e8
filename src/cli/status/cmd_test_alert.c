/* cmd_test_alert.c - `roost test-alert` sends a mail with a daemon's settings for alerts. */
#include "alert_mail.h"
#include "alerts.h"
#include "command.h"

static bool run_test_alert(const struct args *a, struct fault *why)
{
	struct alert_envelope e = { .config = a->config, .is_test = true };
	struct bytes to;
	bool ok = true;

	if (!config_switch(a->config, "alerts") || !config_word(a->config, "alert_to", 0, &to))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s needs `alerts: yes` and alert_to, which only members and mupdate servers have; on a site, roost setup --alerts ADDRESS writes them",
			config_path(a->config));
	if (!alerts_check_config(a->config, why))
		return false;
	for (; config_word(a->config, "alert_to", e.recipient, &to); e.recipient++) {
		if (alert_mail_send_test(&e, why))
			printer_text(a->out, "The MTA has accepted a test mail for %.*s. Check that it arrives.\n",
			             BYTES_FMT(to));
		else
			ok = fault_context(why, "no mail was sent to %.*s", BYTES_FMT(to));
	}
	return ok;
}

/* clang-format off */
const struct cli_command roost_test_alert = {
	.name = "test-alert",
	.summary = "Send a test mail to the recipients of alerts",
	.description = "Submits a mail for each address of `alert_to`, as this host's member would. It fails if the MTA "
	               "does not accept one. To test a mupdate server's settings, give its file with `-C`.",
	.example = "roost test-alert",
	.manual = "monitoring.md reference/status.md",
	.options = OPTIONS(OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run = run_test_alert,
};
/* clang-format on */
