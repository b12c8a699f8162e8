/* problems_service.inc - the problems that frontends measure, and the checks that could not be made. */

PROBLEM(users_not_served, AS_CRITICAL, USERS_UNSERVED | MAIL_DELAYED,
	"The users of {} are not served", "The users of {} are served again",
	"On at least one frontend, most users of a server, or the probes, have got no service for some seconds.",
	.is_measured = true)

PROBLEM(some_users_not_served, AS_WARNING, USERS_SOME | MAIL_DELAYED,
	"Some users of {} are not served", "Those users of {} are served again",
	"On at least one frontend, several users of a server get no service, but not most. It is also reported for one user "
	"whose requests fail while the probes pass.",
	.is_measured = true)

PROBLEM(service_slow, AS_WARNING, USERS_SLOW,
	"{} is slow", "{} is no longer slow",
	"On at least one frontend, most users of a server wait for more than 2 s.",
	.is_measured = true)

PROBLEM(logins_failing, AS_CRITICAL, USERS_UNSERVED,
	"Logins fail", "Logins work again",
	"On at least one frontend, most logins have got no service for some seconds.",
	.is_measured = true)

PROBLEM(some_logins_failing, AS_WARNING, USERS_SOME,
	"Some logins fail", "Those logins work again",
	"On at least one frontend, the logins of several clients get no service, but not most.",
	.is_measured = true)

PROBLEM(logins_slow, AS_WARNING, USERS_SLOW,
	"Logins are slow", "Logins are no longer slow",
	"On at least one frontend, most logins take more than 2 s.",
	.is_measured = true)
