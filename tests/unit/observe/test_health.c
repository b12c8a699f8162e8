/* test_health.c - the judgement: a murder that is well, a change to it in each row, and all problems that follow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "alloc.h"
#include "health_report.h"
#include "health_words.h"
#include "histogram.h"
#include "status_page.h"

/* JSON is written with ' here, and daemons and servers by their names. */
#define HEARD "'up':true,'heard':1000000,'status':{'version':'1','time':1000000,'ready':true,"
#define MEMBER(name, role, peer) \
	"'" name "':{'kind':'member','server':'a'," HEARD "'server':'a','member':'" name "','role':'" role \
	"','directory':'','remote':'','peers':{'" peer "':{'connected':true}}}},"
#define FRONT(name) \
	"'" name "':{'kind':'frontend'," HEARD "'name':'" name "','directory':true,'reaches':{'a':{'ok':true}}}},"
#define SAYS(name, what) "'" name "':{'status':{" what "}}"
#define SILENT(name) "'" name "':{'status':null,'silence':'timeout'}"
#define DEAD(name) "'" name "':{'up':false,'status':null,'silence':'timeout'}"
#define EXPIRED "'certificate':{'not_after':989200,'needed':true}"
#define NO_A "'reaches':{'a':{'ok':false,'why':'refused'}}"
#define NO_A2 SAYS("a1", "'peers':{'a2':{'connected':false}}")
#define TOOK_OVER(ago) "'last_failover':{'from':'a2','to':'a1','why':'silent','ago_s':" #ago "}"
#define RELIEVED(ago) SAYS("a1", "'last_failover':{'from':'a2','to':'a1','unserved':true,'ago_s':" #ago "}")
#define NO_MASTER SAYS("a1", "'role':'replica'")
#define HANDED_OVER(ago) "'last_failover':{'from':'a1','to':'a2','why':'handed_over','ago_s':" #ago "}"
#define LEAVING(connected) SAYS("a1", "'peers':{'a2':{'leaving':true,'connected':" #connected "}}")
#define JOINING(uptime) \
	"'f1':{'self':true}", SAYS("f1", "'joining':true,'directory':false,'uptime_s':" #uptime), \
		"'mupdate':{'up':false,'status':null},'a1':null,'a2':null,'f2':null,'a':null"
#define RESTARTED(uptime) "'a1':null,'a2':null", SAYS("mupdate", "'uptime_s':" #uptime)
#define PATH(state, parts) SAYS("f1", "'mail_path':{'state':'" state "','parts':[" parts "]}")
#define PORT(name, address) \
	"{'name':'" name "','title':'Postfix','state':'failed','unit':'postfix','address':'" address "'}"
#define UNDELIVERED(epoch) PATH("failed", "{'name':'delivery','state':'failed','server':'a','epoch':" #epoch "}")
#define OUTCOME(frontend, server, service, state, more) \
	SAYS(frontend, "'outcomes':[{'server':'" server "','service':'" service "','state':'" state "'," more "}]")
#define FAILING OUTCOME("f1", "a", "imap", "failing", "'since_s':9,'users':3,'failed':4,'served':2,'why':'<i>\\n'")
#define SLOW OUTCOME("f2", "a", "lmtp", "slow", "'late':2,'mean_ms':5000")
#define NEW_RULES "'site_naming':'virtdomains: off'"
#define ALONE "'a':{'in_sync':'a1'}"
#define CLUSTER "murder" /* the subject of problems of the complete cluster */
#define NO_FRONTEND "'f1':null,'f2':null", SAYS("a2", "'user_logins':0")
#define ETCD(up) "'etcd_members':[{'up':" #up ",'mupdate_up':true},{'up':" #up ",'mupdate_up':true}]"
#define ONE_ADDRESS SAYS("f1", "'mupdate_addresses':1"), SAYS("a1", "'mupdate_addresses':2")
#define NO_DIRECTORY \
	SAYS("a1", "'directory':'x'"), SAYS("a2", "'directory':'x'"), SAYS("f1", "'directory':false"), \
		SAYS("f2", "'directory':false")
/* a1 and f1 are on the host one, a2 and f2 on two. */
#define HOST(id, name, more) \
	"{'id':" #id ",'name':'" name "','joined':true,'serial':7,'frontend':'f" #id "','addresses':['192.0.2." #id \
	"'],'members':[{'server':'a','name':'a" #id "'}]" more "}"
#define ARBITER ",{'id':3,'name':'three','joined':true,'serial':7,'mupdate':true}"
#define PLAN(hosts) SAYS("f1", "'site_hosts':{'version':5,'serial':7,'public_name':'mail','hosts':[" hosts "]}")
#define PAIR(one, two) PLAN(HOST(1, "one", one) "," HOST(2, "two", two))
#define TRIO(two) PLAN(HOST(1, "one", ",'mupdate':true") "," HOST(2, "two", ",'mupdate':true" two) ARBITER)
#define PLAN_HAS(what) SAYS("f1", "'site_hosts':{" what "}")
#define HOST_TWO_LOST DEAD("a2") "," DEAD("f2"), NO_A2 "," ALONE
#define ETCD_AT(name, up) "{'url':'https://" name ":3906','up':" up ",'mupdate_up':" up "}"
#define ETCD_TRIO(second, two, three) \
	SAYS("mupdate", \
	     "'etcd_members':[" ETCD_AT("one", "true") "," ETCD_AT(second, #two) "," ETCD_AT("three", #three) "]")
#define BACKUPS ",'backups':true"
#define PUBLIC(end) "'public_certificates':[{'name':'mail','default':true,'not_after':" #end "}]"
#define SETTINGS(table, age, values) "'settings':{'table':'" table "','age_s':" #age ",'values':{" values "}}"
#define SETS(name, values) SAYS(name, SETTINGS("new", 99, values))
#define NO_FORWARDS SETS("a1", "'user_forwarding':'no'")
#define DEFERS SETS("f1", ""), SAYS("f1", "'settings':{'defers':{'frontend':'f2','key':'account_source'}}")
#define ADDRESS_HELD(name, held) SAYS(name, "'service_address':{'address':'192.0.2.40','held':" #held "}")
#define FULL_QUEUE(name) SAYS(name, "'queue':{'disk_free':0,'disk_needed':9}")
#define SIGNATURES(age) SAYS("f1", "'mail_path':{'state':'passed','virus_signatures_age_s':" #age "}")
#define LARGE_MTA(limit) SAYS("f1", "'mail_path':{'state':'passed','size_mismatch':{'mta':" #limit ",'roost':2000}}")

static const char *const well[] = {
	MEMBER("a1", "master", "a2") FRONT("f1") "'a':{'epoch':2,'master':'a1','in_sync':'a1 a2'}",
	MEMBER("a2", "replica", "a1") FRONT("f2") "'mupdate':{'kind':'mupdate'," HEARD "'role':'mupdate'}}",
};

static const struct row {
	const char *name, *changes[9];
	const char *want;  /* the severity's letter, kind and subject of all problems */
	const char *words; /* in their text */
} rows[] = {
	{ "well", { NULL }, "", "All is well" },
	{ "the effect of a lost replica",
	  { DEAD("a2"), NO_A2, ALONE },
	  "w member_down a2;",
	  "EFFECT:   Users are served, and no mail is lost.\n" },
	{ "a lost member in async mode",
	  { DEAD("a2"), NO_A2, ALONE, SAYS("a1", "'sync_mode':'async'") },
	  "w member_down a2;",
	  "not known whether all mail is safe" },
	{ "damage that was not repaired",
	  { SAYS("a2", "'damaged':2,'not_mended':1") },
	  "w damaged a2;",
	  "Some mail may be lost" },
	{ "clients still try a lost frontend", { DEAD("f2") }, "w frontend_down f2;", "Some users may be affected" },
	{ "the service address leaves a lost frontend",
	  { PAIR("", ""), PLAN_HAS("'service_address':'192.0.2.40'"), DEAD("f2") },
	  "w frontend_down f2;",
	  "Users are served, and no mail is lost." },
	{ "no host has the service address",
	  { ADDRESS_HELD("f1", false), DEAD("f2") },
	  "c service_address_unheld 192.0.2.40;w frontend_down f2;",
	  "Users are not served." },
	{ "one host has the service address", { ADDRESS_HELD("f1", false), ADDRESS_HELD("f2", true) }, "", "" },
	{ "an earlier release may have the service address", { ADDRESS_HELD("f1", false) }, "", "" },
	{ "a full queue explains a failed probe",
	  { PATH("failed", "{'name':'incoming','state':'failed'}"), FULL_QUEUE("f1") },
	  "c queue_disk_full f1;c mail_path_broken f1/incoming;",
	  "Some users may be affected. Mail may be delayed, but none is lost." },
	{ "all queues are full",
	  { FULL_QUEUE("f1"), FULL_QUEUE("f2") },
	  "c queue_disk_full f1;c queue_disk_full f2;",
	  "Some users are affected." },
	{ "the certificate of a further name has expired",
	  { SAYS("f1", "'public_certificates':[{'name':'other','not_after':989200}]") },
	  "w certificate_expiring other of f1;",
	  "Some users may be affected" },
	{ "incoming mail may be rejected",
	  { PATH("failed", "{'name':'incoming','state':'failed'}") },
	  "c mail_path_broken f1/incoming;",
	  "it is not known whether all of it is safe" },
	{ "etcd is down on a silent host",
	  { TRIO(""), SILENT("a2"), SILENT("f2"), ETCD_TRIO("two", false, true) },
	  "w host_silent two;n status_unreadable a2;n status_unreadable f2;",
	  "Its member of etcd is down" },
	{ "one user fails",
	  { OUTCOME("f1", "a", "lmtp", "failing", "'users':1") },
	  "w some_users_not_served a;",
	  "Only one user" },
	{ "one user and the probes fail",
	  { OUTCOME("f1", "a", "lmtp", "failing", "'users':1,'probe_fails':true") },
	  "c users_not_served a;",
	  "its disks" },
	{ "one cause with two effects",
	  { SAYS("f1",
	         "'login_process':{'down':true,'silence':'x'},'outcomes':[{'server':'','state':'failing'},{'server':'a','state':'failing'}]") },
	  "c logins_failing " CLUSTER ";c users_not_served a;c login_process_down f1;",
	  "its log.\n    also: The users of a are not served\nEFFECT:" },
	{ "a lost host whose mupdate server is still listed",
	  { HOST_TWO_LOST, TRIO(""),
	    SAYS("mupdate",
	         "'etcd_members':[" ETCD_AT(
			 "one",
			 "true") ",{'url':'https://two:3906','up':false,'mupdate_up':true}," ETCD_AT("three",
	                                                                                             "true") "]") },
	  "w host_down two;",
	  "Host two is down" },
	{ "dead replica",
	  { DEAD("a2"), NO_A2, ALONE, SAYS("f1", "'lost_s':{'a/a2':250}") },
	  "w member_down a2;",
	  "a: a2 down for 4 min; a1 serves, no second copy" },
	{ "down since the failover",
	  { DEAD("a2"), NO_A2, ALONE, SAYS("a1", "'lost_s':{'a/a2':4}," TOOK_OVER(7)) },
	  "w member_down a2;",
	  "down for 7 s" },
	{ "down again after a failover",
	  { DEAD("a2"), NO_A2, ALONE, SAYS("a1", "'lost_s':{'a/a2':4}," TOOK_OVER(70)) },
	  "w member_down a2;",
	  "down for 4 s" },
	{ "only its partner knows it", { "'a2':null", NO_A2, ALONE }, "w member_down a2;", "a2 down;" },
	{ "dead server",
	  { DEAD("a1"), DEAD("a2"), SAYS("f1", NO_A ",'history':{'deferred':[99]}") },
	  "c no_master a;",
	  "all its mail: a1 a2" },
	{ "dead mupdate server", { DEAD("mupdate"), NO_DIRECTORY }, "w mupdate_down mupdate;", "no failover" },
	{ "and a dead master",
	  { DEAD("mupdate"), NO_DIRECTORY, SILENT("a1"), SAYS("a2", "'peers':null") },
	  "c no_master a;w mupdate_down mupdate;",
	  "Bring the mupdate server back" },
	{ "only the asker misses it",
	  { "'mupdate':{'up':false}", SAYS("f1", "'directory':false") },
	  "w mupdate_unreachable f1;",
	  "" },
	{ "a master without it serves",
	  { "'a1':{'up':false}", SAYS("a1", "'directory':'x'") },
	  "w mupdate_unreachable a1;",
	  "" },
	{ "its partner has yet to notice that it has stopped",
	  { DEAD("a2"), ALONE, SAYS("mupdate", "'lost_s':{'a/a2':1}") },
	  "w member_down a2;",
	  "" },
	{ "a master that was just lost may still serve",
	  { DEAD("a1"), SAYS("mupdate", "'lost_s':{'a/a1':1}") },
	  "w mupdate_unreachable a1;n status_unreadable a1;",
	  "" },
	{ "a new mupdate server has lost nobody",
	  { DEAD("a2"), SAYS("mupdate", "'uptime_s':1"), SAYS("f1", "'lost_s':{'a/a2':1}") },
	  "n status_unreadable a2;",
	  "" },
	{ "only its partner reaches it",
	  { DEAD("a2"), SAYS("mupdate", "'lost_s':{'a/a2':2}") },
	  "w mupdate_unreachable a2;n status_unreadable a2;",
	  "" },
	{ "etcd", { SAYS("mupdate", "'store_in_reach':false"), NO_DIRECTORY }, "w etcd_unreachable mupdate;", "" },
	{ "etcd refuses a write",
	  { SAYS("mupdate", "'etcd_write_error':'permission denied','store_in_reach':false") },
	  "w etcd_refuses_writes mupdate;",
	  "permission denied" },
	{ "etcd hides its quota",
	  { SAYS("mupdate", "'etcd_endpoints':[{'up':true,'bytes':5,'quota':0}]") },
	  "n etcd_size_unknown mupdate;",
	  "" },
	{ "etcd without a majority", { SAYS("mupdate", ETCD(false)) }, "w etcd_unreachable mupdate;", "no majority" },
	{ "one address of several",
	  { SAYS("mupdate", ETCD(true)), ONE_ADDRESS },
	  "w single_mupdate_address f1;",
	  "reload f1" },
	{ "one address without etcd_member", { ONE_ADDRESS }, "", "" },
	{ "one address before the conversion",
	  { SAYS("mupdate", "'awaits_conversion':true," ETCD(true)), ONE_ADDRESS },
	  "w conversion_pending mupdate;",
	  "" },
	{ "cut off",
	  { "'f1':{'self':true}", SAYS("f1", "'directory':false"), DEAD("mupdate"), SILENT("a1"), SILENT("a2"),
	    SILENT("f2") },
	  "c cut_off f1;",
	  "" },
	{ "closed status port",
	  { SILENT("a1") },
	  "w status_unreadable a1;",
	  "WARNING:  The status of a1 cannot be read\n          a1 is connected" },
	{ "unreadable frontend", { SILENT("f1") }, "w status_unreadable f1;", "f1 is connected, but" },
	{ "another's page", { SAYS("a1", "'member':'x','no_room':'x'") }, "w status_unreadable a1;", "another" },
	{ "nobody was asked", { "'a1':{'status':null},'a2':{'status':null},'f1':{'status':null}" }, "", "" },
	{ "no status port",
	  { "'f1':{'status':null,'at':'imap=f:143'}" },
	  "n status_unreadable f1;",
	  "UNKNOWN: f1 was not" },
	{ "slow login process",
	  { SAYS("f1", "'login_process':{'silence':'x'}") },
	  "n login_process_slow f1;",
	  "UNKNOWN" },
	{ "unserved users",
	  { FAILING, OUTCOME("f2", "A", "lmtp", "failing", "'since_s':4,'users':2,'unanswered':1") },
	  "c users_not_served a;",
	  "for 9 s (IMAP, deliveries through f1, f2; at least 3 users, 5 of 7 requests in the last minute)\n" },
	{ "the last failure", { FAILING, SLOW }, "c users_not_served a;", "The last failure: <i>?." },
	{ "a partner could serve", { FAILING }, "c users_not_served a;", "failover a\n" },
	{ "no partner could", { FAILING, ALONE }, "c users_not_served a;w member_behind a2;", "f1.\nWARNING" },
	{ "the role has moved", { FAILING, SAYS("a2", "'relief_wait_s':240") }, "c users_not_served a;", "4 min" },
	{ "a move has helped", { RELIEVED(600) }, "w master_relieved a;", "a2 was replaced 10 min ago" },
	{ "the alert for a move has been sent", { RELIEVED(1800) }, "n master_relieved a;", "" },
	{ "a day after the move", { RELIEVED(86400) }, "", "" },
	{ "effect and cause", { FAILING, NO_MASTER }, "c users_not_served a;c no_master a;", "cause: a has no master" },
	{ "a replica's fault is no cause",
	  { FAILING, SAYS("a2", "'failed':'x'") },
	  "c users_not_served a;c store_failed a2;",
	  "minute)\n" },
	{ "its delay is",
	  { SLOW, SAYS("a1", "'slow_members':{'a2':{'cause':'disk'}}") },
	  "w service_slow a;w member_slow a2;",
	  "mean wait 5.0 s). Likely cause: a: a2 is slow" },
	{ "the worst stays first", { SLOW, SAYS("f1", EXPIRED) }, "c certificate_invalid f1;w service_slow a;", "" },
	{ "some users", { OUTCOME("f1", "a", "pop3", "partial", "'users':2") }, "w some_users_not_served a;", "POP3" },
	{ "failing logins",
	  { OUTCOME("f1", "", "login", "failing", "'users':0"),
	    SAYS("f1", "'login_process':{'silence':'x','down':true}") },
	  "c logins_failing " CLUSTER ";c login_process_down f1;",
	  "(at f1; found by probes). Likely cause: Nobody" },
	{ "logins that hang in the login process",
	  { SAYS("f1", "'login_process':{'outcomes':[{'server':'','state':'failing','users':2,'failed':9}]}"),
	    "'a1':{'status':null},'a2':{'status':null},'mupdate':{'status':null}" },
	  "c logins_failing " CLUSTER ";",
	  "(at f1; at least 2 clients)" },
	{ "no outcome",
	  { OUTCOME("f1", "a", "imap", "unknown", "'since_s':0") },
	  "n service_unchecked f1;",
	  "UNKNOWN" },
	{ "behind", { ALONE }, "w member_behind a2;", "no second copy" },
	{ "slow replica",
	  { SAYS("a1", "'slow_members':{'a2':{'cause':'disk','delay_ms':500}}") },
	  "w member_slow a2;",
	  "disk takes 500 ms; it is still in" },
	{ "slow master without a page",
	  { SILENT("a1"), SAYS("a2", "'slow_members':{'a1':{'cause':'pauses'}}") },
	  "w member_slow a1;w status_unreadable a1;",
	  "still the master" },
	{ "slow while it fills",
	  { ALONE, SAYS("a1", "'slow_members':{'a2':{'cause':'disk'}},'peers':{'a2':{'holds_new_mail':true}}") },
	  "w member_slow a2;w member_behind a2;",
	  "changes still wait" },
	{ "kept out",
	  { ALONE, SAYS("a1", "'slow_members':{'a2':{'flapping':true,'kept_out':true}}") },
	  "w member_flapping a2;",
	  "no second copy" },
	{ "filling", { ALONE, SAYS("a2", "'filling':true") }, "w member_behind a2;", "may lack new mail" },
	{ "filling fails",
	  { ALONE, SAYS("a2", "'filling':true,'copy':{'failure':'x'}") },
	  "w member_behind a2;",
	  "cannot store old mail (x)" },
	{ "not following", { ALONE, NO_A2 }, "w member_not_following a2;", "" },
	{ "placing a snapshot", { ALONE, NO_A2, SAYS("a2", "'copy':{'state':'placing'}") }, "w member_behind a2;", "" },
	{ "placing a snapshot of a later partition",
	  { ALONE, NO_A2, SAYS("a1", "'partitions':{'p':{},'q':{}}"),
	    SAYS("a2", "'partitions':{'p':{},'q':{'copy':{'state':'placing'}}}") },
	  "w member_behind a2;",
	  "" },
	{ "hand-over", { NO_MASTER, SAYS("a2", HANDED_OVER(1)) }, "n handing_over a;", "over to a2" },
	{ "only the old master knows of it",
	  { NO_MASTER, SAYS("a1", "'in_sync':'a1 a2','last_failover':{'from':'a1','to':'a2','why':'','ago_s':0}") },
	  "n handing_over a;",
	  "" },
	{ "and it has left the in-sync set since",
	  { NO_MASTER,
	    SAYS("a1", "'exiting':true,'in_sync':'a2','last_failover':{'from':'a1','to':'a2','why':'','ago_s':0}") },
	  "n handing_over a;n draining a1;",
	  "" },
	{ "stuck hand-over", { NO_MASTER, SAYS("a2", HANDED_OVER(2)) }, "c no_master a;", "" },
	{ "dead successor", { NO_MASTER, DEAD("a2"), NO_A2, SAYS("a1", HANDED_OVER(0)) }, "c no_master a;", "a2 down" },
	{ "takeover", { NO_MASTER, SAYS("a1", TOOK_OVER(0)) }, "c no_master a;", "" },
	{ "reconnecting while in sync", { NO_A2 }, "", "" },
	{ "leaving", { ALONE, SILENT("a2"), LEAVING(true) }, "n draining a2;", "" },
	{ "has left", { ALONE, SILENT("a2"), LEAVING(false) }, "w member_down a2;", "" },
	{ "starting member",
	  { ALONE, NO_A2, SAYS("a2", "'uptime_s':1,'directory':'x'") },
	  "w member_behind a2;",
	  "is starting" },
	{ "starting asker", { JOINING(1) }, "n starting f1;", "UNKNOWN: f1" },
	{ "asker that cannot join", { JOINING(2) }, "w mupdate_down mupdate;", "" },
	{ "restarted mupdate server", { RESTARTED(5) }, "w server_awaited a;n starting mupdate;", "" },
	{ "members that have not come back", { RESTARTED(6) }, "c no_master a;", "" },
	{ "its partner misses the master",
	  { "'a1':null", SAYS("a2", "'peers':{'a1':{'connected':false}}"), SAYS("mupdate", "'uptime_s':0") },
	  "c no_master a;",
	  "a1 down" },
	{ "a silent member is not expected",
	  { DEAD("a2"), NO_A2, ALONE, SAYS("mupdate", "'uptime_s':0") },
	  "w member_down a2;",
	  "" },
	{ "fewer writers",
	  { ALONE, SAYS("a1", "'partitions':{'default':{},'default-2':{}}") },
	  "w member_not_following a2;",
	  "lacks the partition default-2" },
	{ "more writers",
	  { SAYS("a1", "'writers':1"), SAYS("a2", "'writers':3") },
	  "w partitions_differ a2;",
	  "a2 has 3 writers" },
	{ "another partition",
	  { SAYS("a2", "'partitions':{'default':{},'ssd':{}}") },
	  "w partitions_differ a2;",
	  "partition ssd" },
	{ "released partner", { SAYS("a2", "'writers':3") }, "", "" },
	{ "refused reload",
	  { SAYS("mupdate", "'refused_reloads':{'users_file':'/u'}") },
	  "w reload_refused mupdate;",
	  "users_file (/u)" },
	{ "failed lookups",
	  { SAYS("a1", "'failed_lookups':{'count':2,'source':'LDAP','why':'no base'}") },
	  "w lookup_failed a1;",
	  "no base" },
	{ "failed lookups of logins",
	  { SAYS("f2", "'failed_lookups':{'count':1,'refuses_logins':true}") },
	  "c lookup_failed f2;",
	  "cannot log in" },
	{ "refused push messages",
	  { SAYS("a1", "'push_refused':{'origin':'https://<i>','status':403,'several_users':true}") },
	  "w push_refused a1;",
	  "jmap_push_contact" },
	{ "one user's push service",
	  { SAYS("a1", "'push_refused':{'origin':'https://push','status':0}") },
	  "n push_refused a1;",
	  "without a response" },
	{ "unwritable registry",
	  { SAYS("f1", "'registry':{'problem':'No space'}"), SAYS("mupdate", "'registry':{'problem':'No space'}") },
	  "w accounts_outdated f1;w accounts_outdated mupdate;",
	  "old passwords" },
	{ "outdated registry",
	  { SAYS("f1", "'registry':{'outdated_s':5}"), SAYS("f2", "'registry':{'outdated_s':120}") },
	  "w accounts_outdated f2;",
	  "for 2 min" },
	{ "unwritten audit events",
	  { SAYS("f1", "'registry':{'current':true},'audit_events':{'failing_s':2}"),
	    SAYS("f2", "'registry':{'current':true},'audit_events':{'failing_s':120}") },
	  "w audit_delayed f2;",
	  "audit log" },
	{ "stalled registry",
	  { SAYS("f1", "'registry':{'stalled_s':1}"), SAYS("f2", "'registry':{'outdated_s':120,'stalled_s':120}") },
	  "w accounts_outdated f2;",
	  "has not stored" },
	{ "outdated without the mupdate server",
	  { DEAD("mupdate"), NO_DIRECTORY, SAYS("f2", "'registry':{'outdated_s':120}") },
	  "w mupdate_down mupdate;",
	  "" },
	{ "naming rules",
	  { SAYS("a1", NEW_RULES), SAYS("a2", NEW_RULES), SAYS("f1", NEW_RULES) },
	  "w naming_differs " CLUSTER ";",
	  "new ones on f2. To keep them, undo the change" },
	{ "naming rules of a dead frontend",
	  { SAYS("a1", NEW_RULES), SAYS("a2", NEW_RULES), SAYS("f1", NEW_RULES), DEAD("f2") },
	  "w frontend_down f2;w naming_differs " CLUSTER ";",
	  "also waits for f2" },
	{ "full port",
	  { SAYS("f2", "'full':{'imap_listen':'LimitNOFILE'}") },
	  "c connections_full f2;",
	  "Raise LimitNOFILE" },
	{ "deferring",
	  { SAYS("f1", "'deferring':{'recipients':2}"), SAYS("a1", "'deferring':{'recipients':2}") },
	  "w mail_deferred murder;",
	  "for 2 recipients" },
	{ "no frontend",
	  { NO_FRONTEND, SAYS("mupdate", "'expects_frontends':true"), SAYS("a1", "'user_logins':0") },
	  "c no_frontend murder;",
	  "" },
	{ "frontends of Cyrus",
	  { NO_FRONTEND, SAYS("mupdate", "'expects_frontends':true,'followers':1"), SAYS("a1", "'user_logins':0") },
	  "",
	  "" },
	{ "direct logins",
	  { NO_FRONTEND, SAYS("mupdate", "'expects_frontends':true"), SAYS("a1", "'user_logins':1") },
	  "",
	  "" },
	{ "a released member may have direct logins",
	  { NO_FRONTEND, SAYS("mupdate", "'expects_frontends':true") },
	  "",
	  "" },
	{ "no proxyservers", { NO_FRONTEND, SAYS("a1", "'user_logins':0") }, "", "" },
	{ "too old", { ALONE, NO_A2, SAYS("a2", "'format_level_needed':4") }, "w member_too_old a2;", "level 4" },
	{ "old master",
	  { SAYS("a1", "'format_level':6"), SAYS("a2", "'format_level':6,'format_level_max':7") },
	  "n format_held a;",
	  "connected: a1" },
	{ "remote", { ALONE, SAYS("a1", "'remote':'a2'") }, "", "" },
	{ "released remote", { ALONE, SAYS("a1", "'remote':null"), SAYS("a2", "'remote':null") }, "", "" },
	{ "released, behind",
	  { ALONE, SAYS("a1", "'remote':null,'problems':['a2 is not in sync']"), SAYS("a2", "'remote':null") },
	  "w member_behind a2;",
	  "" },
	{ "released frontend",
	  { SAYS("f1", "'version':null,'time':null,'reaches':null") },
	  "n versions_differ murder;",
	  "f1 is older" },
	{ "Cyrus pair", { "'c':{'epoch':1,'master':'c1','in_sync':'c1'},'c1':{'kind':'cyrus','server':'c'}" }, "", "" },
	{ "dead Cyrus", { SAYS("f1", "'reaches':{'c':{'ok':false}}") }, "c server_unreachable c;", "Cyrus" },
	{ "firewall", { SAYS("f1", NO_A), SAYS("f2", NO_A) }, "c server_unreachable a;", "from f1, f2" },
	{ "wrong password",
	  { SAYS("f1", NO_A), SAYS("f1", "'reaches':{'c':{'ok':false}}") },
	  "c frontend_isolated f1;",
	  "" },
	{ "proved path", { PATH("passed", "") }, "", "All is well" },
	{ "unproved path", { PATH("unknown", "") }, "n mail_path_unproved f1;", "UNKNOWN: The mail path of f1" },
	{ "signatures of three days", { SIGNATURES(259200) }, "", "All is well" },
	{ "old signatures", { SIGNATURES(432000) }, "w virus_signatures_old f1;", "are 5 days old" },
	{ "ClamAV is down",
	  { PATH("failed", "{'name':'clamav','title':'ClamAV','state':'failed','unit':'clamav-daemon'}") },
	  "c mail_program_down f1/clamav-daemon;",
	  "freshclam" },
	{ "mail passes unscanned",
	  { PATH("failed", "{'name':'virus-scan','state':'failed'}") },
	  "c mail_path_broken f1/virus-scan;",
	  "not scanned for viruses" },
	{ "overdue path",
	  { SAYS("f1", "'mail_path':{'overdue':true,'age_s':600}") },
	  "w mail_path_overdue f1;",
	  "10 min" },
	{ "ports of one program",
	  { PATH("failed", PORT("smtp", "h:25") "," PORT("submission", "h:587")) },
	  "c mail_program_down f1/postfix;",
	  "h:25, h:587" },
	{ "undelivered probe", { UNDELIVERED(2) }, "c mail_path_broken f1/delivery/a;", "not delivered to a" },
	{ "probe of an earlier term", { UNDELIVERED(1) }, "n mail_path_unproved f1;", "" },
	{ "probe without a master", { UNDELIVERED(2), NO_MASTER }, "c no_master a;n mail_path_unproved f1;", "" },
	{ "dead frontend", { DEAD("f1") }, "w frontend_down f1;", "1 of 2" },
	{ "the last one", { DEAD("f1"), "'f2':null" }, "c frontend_down f1;", "no frontend is left" },
	{ "starting", { SAYS("f1", "'ready':false") }, "w frontend_not_ready f1;", "" },
	{ "a named condition",
	  { SAYS("f1", "'ready':false,'unmet':{'accounts':'x'}") },
	  "w frontend_not_ready f1;",
	  "" },
	{ "a slow start",
	  { SAYS("a1", "'uptime_s':11,'ready':false,'unmet':{'report':'x'}") },
	  "w backend_not_ready a1;",
	  "" },
	{ "a normal start", { SAYS("a1", "'uptime_s':1,'ready':false,'unmet':{'report':'x'}") }, "", "" },
	{ "draining", { SAYS("f1", "'ready':false,'draining':true") }, "n draining f1;", "" },
	{ "deferred",
	  { SAYS("f1", "'history':{'deferred':[50,0,0,0,0,0,0,0,0,0,0,5,6]}") },
	  "n mail_deferred murder;",
	  "11 deliveries" },
	{ "locked out",
	  { SAYS("f1", EXPIRED), SAYS("f2", EXPIRED) },
	  "c certificate_invalid f1, f2;",
	  "Users are locked out: the certificates of f1, f2 expired 3 h ago" },
	{ "a master's", { SAYS("a1", EXPIRED), NO_A2, SAYS("f1", NO_A) }, "c certificate_invalid a1;", "" },
	{ "the mupdate server's", { SAYS("mupdate", EXPIRED), NO_DIRECTORY }, "c certificate_invalid mupdate;", "" },
	{ "unused", { SAYS("a1", "'certificate':{'not_after':5}") }, "w certificate_expiring a1;", "" },
	{ "soon",
	  { SAYS("f1", "'certificate':{'not_after':1300000,'needed':true}") },
	  "w certificate_expiring f1;",
	  "in 3 days" },
	{ "not yet",
	  { SAYS("f1", "'certificate':{'not_before':1000100,'not_after':9000000,'needed':true}") },
	  "c certificate_invalid f1;",
	  "not valid yet" },
	{ "clock", { SAYS("a2", "'time':999400") }, "w clock_differs a2;", "10 min behind" },
	{ "the asker's clock",
	  { "'a1':{'heard':5},'a2':{'heard':5},'f1':{'heard':5},'mupdate':{'heard':5}",
	    "'f2':{'heard':5,'status':{'time':5}}" },
	  "w clock_differs f2;",
	  "behind" },
	{ "one disk of two writers",
	  { SAYS("a2", "'disks':[{'path':'/m','free':1,'size':99},{'path':'/m/default-2','free':1,'size':99}]") },
	  "w disk_low a2;",
	  "" },
	{ "disk", { SAYS("a2", "'disks':[{'free':2000000000,'size':50000000000}]") }, "w disk_low a2;", "2.0 GB (4%)" },
	{ "full disk",
	  { SAYS("a1", "'no_room':'x','disks':[{'size':9}],'search_index':'full'") },
	  "c no_room a1;",
	  "" },
	{ "partitions",
	  { SAYS("a1", "'partitions':{'p':{'damaged':1},'q':{'failed':'x'}}") },
	  "c store_failed a1;w damaged a1;",
	  "a1!q" },
	{ "outbox",
	  { SAYS("a1", "'outbox_jobs':2,'outbox_oldest_s':9,'outbox_warn_s':5,'contested':1") },
	  "w mailbox_conflict a;w outbox_stuck a;",
	  "" },
	{ "lost forwards",
	  { SAYS("a1",
	         "'lost_forwards':[{'user':'ann','count':2,'age_s':60,'why':'550'},{'user':'bob','age_s':3600}]") },
	  "w forward_lost ann/a1;n forward_lost bob/a1;",
	  "2 messages for ann could not be forwarded" },
	{ "stopped forwarding",
	  { SAYS("a1", "'stopped_forwarding':{'limit':1,'count':2,'names':['ann','bob']}") },
	  "w forwarding_stopped a;",
	  "is 1: ann, bob" },
	{ "forbidden redirects",
	  { SAYS("a1", "'stopped_forwarding':{'limit':0,'count':1,'names':['ann']}") },
	  "n forwarding_stopped a;",
	  "" },
	{ "hidden mail",
	  { SAYS("a1", "'hidden_mail':{'count':2,'names':['ann','bob']}") },
	  "w mail_hidden a;",
	  "for them: ann, bob" },
	{ "waiting mailboxes",
	  { SAYS("f1", "'waiting_mailboxes':{'count':3,'longest':[{'name':'ann','waited_s':7200,'reply':'452'}]}") },
	  "w mailbox_deferring ann;w mailboxes_deferring f1;",
	  "ann has been deferred for 2 h" },
	{ "background jobs",
	  { SAYS("a1", "'delayed_jobs':{'renewal':'no space','odd':1,'move-purge':'failed'}") },
	  "w background_delayed a;",
	  "work: renewal (no space), move-purge (failed)" },
	{ "stalled pool", { SAYS("a1", "'stalled_pool':'user-pool'") }, "c pool_stalled a1;", "user-pool of a1" },
	{ "new filter", { SAYS("a1", "'learning_filters':'f1'") }, "n filter_learning a;", "" },
	{ "learner", { SAYS("a1", "'learner_failure':'f1: it is down'") }, "w learner_failing a;", "f1: it is down" },
	{ "other types",
	  { SAYS("a1", "'disks':[7,{'size':-1}],'peers':[],'certificate':3,'history':{'timed':'x'}") },
	  "",
	  "" },
	{ "sound hosts", { TRIO(""), ETCD_TRIO("two", true, true) }, "", "All is well" },
	{ "lost host",
	  { TRIO(""), HOST_TWO_LOST, ETCD_TRIO("two", false, true), SAYS("f1", "'lost_s':{'a/a2':250,'/f2':900}") },
	  "w host_down two;",
	  "The host two is down (4 min). It had a2, f2, a mail queue and a mupdate server. There is no second copy of a\n" },
	{ "its DNS record", { PAIR("", ""), HOST_TWO_LOST }, "w host_down two;", "of mail for 192.0.2.2," },
	{ "a service address",
	  { PAIR("", ""), HOST_TWO_LOST, PLAN_HAS("'service_address':'192.0.2.9 2001:db8::9'") },
	  "w host_down two;",
	  "without it. No other host" },
	{ "copies of its queue",
	  { PAIR("", ""), HOST_TWO_LOST, SAYS("f1", "'queue':{'copies':{'enabled':true}}") },
	  "w host_down two;",
	  "Another host sends" },
	{ "one daemon of a host", { PAIR("", ""), DEAD("f2") }, "w frontend_down f2;", "" },
	{ "its etcd still runs",
	  { TRIO(""), HOST_TWO_LOST, ETCD_TRIO("two", true, true) },
	  "w member_down a2;w frontend_down f2;",
	  "" },
	{ "lost arbiter", { TRIO(""), ETCD_TRIO("two", true, false) }, "w host_down three;", "had a mupdate server" },
	{ "no majority proves nothing of an arbiter",
	  { TRIO(""), SAYS("mupdate", "'etcd_members':[" ETCD_AT("one", "false") "," ETCD_AT("three", "false") "]") },
	  "w etcd_unreachable mupdate;n host_unchecked three;",
	  "" },
	{ "an arbiter that etcd does not list", { TRIO("") }, "n host_unchecked three;", "UNKNOWN" },
	{ "the survivor of two",
	  { PAIR("", ",'mupdate':true"), DEAD("a2") "," DEAD("f2") "," DEAD("mupdate"), NO_A2, NO_MASTER,
	    SAYS("a1", "'directory':'x'"), SAYS("f1", "'directory':false") },
	  "c no_master a;w host_down two;",
	  "its mail waits\n    next: Start two again. If that is not possible, run `roost host alone` on one." },
	{ "its member is out of sync",
	  { PAIR(",'mupdate':true", ""), HOST_TWO_LOST, NO_MASTER, "'a':{'master':'a2','in_sync':'a2'}" },
	  "c no_master a;w host_down two;",
	  "`roost host alone` on one" },
	{ "it continues alone, and its member stops",
	  { PAIR(",'mupdate':true", ""), HOST_TWO_LOST, DEAD("a1") },
	  "c no_master a;w host_down two;",
	  "roost host replace two" },
	{ "or its mupdate server",
	  { PAIR(",'mupdate':true", ""), HOST_TWO_LOST, NO_MASTER, DEAD("mupdate"), SAYS("a1", "'directory':'x'"),
	    SAYS("f1", "'directory':false") },
	  "c no_master a;w host_down two;w mupdate_down mupdate;",
	  "Bring the mupdate server back" },
	{ "the last frontend",
	  { PAIR("", ""), HOST_TWO_LOST,
	    SAYS("a1", "'site_hosts':{'version':6,'hosts':[" HOST(1, "one", "") "," HOST(2, "two", "") "]}"),
	    DEAD("f1") },
	  "c frontend_down f1;c frontend_down f2;w host_down two;",
	  "No other host can send" },
	{ "the only backups",
	  { PAIR("", BACKUPS), HOST_TWO_LOST, SAYS("a1", "'backup_error':'x'") },
	  "w host_down two;",
	  "No other host has the backups of a" },
	{ "backups on two hosts",
	  { PAIR(BACKUPS, BACKUPS), HOST_TWO_LOST, SAYS("a1", "'backup_error':'x'") },
	  "w host_down two;w backup_failed a;",
	  "The backups are also on one" },
	{ "the other host has none yet",
	  { PAIR(BACKUPS, BACKUPS), HOST_TWO_LOST, SAYS("a1", "'has_local_backup':false") },
	  "w host_down two;w host_lacks_backups one;",
	  "No other host has the backups of a" },
	{ "the copy on a lost host",
	  { PAIR(BACKUPS, BACKUPS), HOST_TWO_LOST, SAYS("a1", "'backup_incomplete_copies':{'a2':'x'}") },
	  "w host_down two;",
	  "" },
	{ "backups without a plan",
	  { HOST_TWO_LOST, SAYS("a1", "'backup_member':'a2'") },
	  "w member_down a2;w backups_unreachable a;w frontend_down f2;",
	  "" },
	{ "lessons wait for a lost host",
	  { PAIR("", ""), HOST_TWO_LOST, SAYS("a1", "'learner_failure':'f2: down','outbox_jobs':1") },
	  "w host_down two;n outbox_stuck a;",
	  "" },
	{ "another filter fails",
	  { PAIR("", ""), HOST_TWO_LOST, SAYS("a1", "'learner_failure':'f1: down'") },
	  "w host_down two;w learner_failing a;",
	  "" },
	{ "maintenance", { PAIR("", ",'maintenance':true"), HOST_TWO_LOST }, "n host_maintenance two;", "OK: All" },
	{ "maintenance that cannot begin",
	  { PAIR("", ",'maintenance':true,'error':'x'") },
	  "w host_plan_failed two;n host_maintenance two;",
	  "" },
	{ "an arbiter in maintenance still runs",
	  { PLAN(HOST(1, "one", ",'mupdate':true") "," HOST(
		    2, "two",
		    ",'mupdate':true") ",{'id':3,'name':'three','joined':true,'serial':7,'mupdate':true,'maintenance':true}"),
	    ETCD_TRIO("two", true, true), PLAN_HAS("'idle_s':300") },
	  "n host_maintenance three;",
	  "OK: All" },
	{ "forgotten maintenance",
	  { PAIR("", ",'maintenance':true"), HOST_TWO_LOST, PLAN_HAS("'age_s':14400") },
	  "w host_maintenance_overdue two;",
	  "at least 4 h" },
	{ "etcd fails during maintenance",
	  { TRIO(",'maintenance':true"), HOST_TWO_LOST,
	    SAYS("mupdate", "'etcd_members':[" ETCD_AT("one", "true") ",{'url':'https://two:1','up':true}," ETCD_AT(
				    "three", "true") "]") },
	  "w mupdate_spare_down mupdate;n host_maintenance two;",
	  "" },
	{ "replaced under another name",
	  { TRIO(",'joined':false"), HOST_TWO_LOST, ETCD_TRIO("old", false, true) },
	  "w host_awaited two;",
	  "roost setup invite two | ssh root@two roost setup join" },
	{ "it serves, but has not joined",
	  { PAIR("", ",'joined':false"), DEAD("f2") },
	  "w host_not_joined two;w frontend_down f2;",
	  "" },
	{ "it applies the plan",
	  { PAIR("", ",'serial':6"), PLAN_HAS("'age_s':900,'idle_s':299") },
	  "n host_applying two;",
	  "All is well" },
	{ "a host that is being missed",
	  { PAIR("", ",'serial':6"), SILENT("a2"), DEAD("f2") },
	  "w host_silent two;n status_unreadable a2;",
	  "f2 down" },
	{ "only one of its daemons is silent", { PAIR("", ""), SILENT("a2") }, "w status_unreadable a2;", "" },
	{ "its daemons restart meanwhile",
	  { PAIR("", ",'serial':6"), DEAD("a2"), NO_A2, ALONE, SAYS("f2", "'ready':false") },
	  "w host_applying two;",
	  "Meanwhile: a: a2 down; a1 serves, no second copy. f2 does not serve yet" },
	{ "another host's daemon is not excused",
	  { PAIR("", ",'serial':6"),
	    DEAD("f1") "," SAYS("a1", "'site_hosts':{'version':5,'serial':7,'hosts':[" HOST(1, "one", "") "," HOST(
					      2, "two", ",'serial':6") "]}") },
	  "w frontend_down f1;n host_applying two;",
	  "" },
	{ "it stays behind",
	  { PAIR("", ",'serial':6"), PLAN_HAS("'age_s':900,'idle_s':300") },
	  "w host_behind two;",
	  "15 min ago" },
	{ "a single host runs no service",
	  { PLAN(HOST(1, "one", ",'serial':6")), PLAN_HAS("'idle_s':300") },
	  "",
	  "All is well" },
	{ "it cannot follow",
	  { PAIR("", ",'error':'<i>\\u001b'") },
	  "w host_plan_failed two;",
	  "plan: <i>?\n    next: Run `roost setup`" },
	{ "a name that is no host's",
	  { PAIR("", ",'name':'<i>; x','joined':false") },
	  "w host_not_joined <i>; x;",
	  "ssh root@NAME roost" },
	{ "an older copy of the plan",
	  { PAIR("", ""), SAYS("a1", "'site_hosts':{'version':4,'hosts':[" HOST(2, "two", ",'error':'x'") "]}") },
	  "",
	  "" },
	{ "no public certificate",
	  { PAIR("", ""), SAYS("f1", PUBLIC(9000000)) },
	  "w host_lacks_certificate two;",
	  "for mail, unlike f1" },
	{ "the same without a plan", { SAYS("f1", PUBLIC(9000000)) }, "", "" },
	{ "no valid one anywhere", { PAIR("", ""), SAYS("f1", PUBLIC(5)) }, "c certificate_invalid mail of f1;", "" },
	{ "a frontend that never started", { PAIR("", ""), "'f2':null" }, "w host_lacks_frontend two;", "" },
	{ "a host that a new directory has never seen",
	  { PLAN(HOST(1, "one", "") "," HOST(4, "four", "")) },
	  "w host_down four;",
	  "It had a4, f4 and a mail queue" },
	{ "it may still connect",
	  { PLAN(HOST(1, "one", "") "," HOST(4, "four", "")), SAYS("mupdate", "'uptime_s':5") },
	  "n host_unchecked four;",
	  "UNKNOWN" },
	{ "the member of a removed host",
	  { PLAN(HOST(1, "one", "")), DEAD("a2"), ALONE, SAYS("a1", "'peers':null") },
	  "",
	  "" },
	{ "a member that was added by hand",
	  { PLAN(HOST(1, "one", "")), DEAD("a2"), ALONE, NO_A2 },
	  "w member_down a2;",
	  "" },
	{ "a plan of other types",
	  { PLAN("7,{'members':[3],'addresses':[4],'name':5,'joined':true}") },
	  "w host_awaited ;w host_down ;",
	  "" },
	{ "differing key",
	  { NO_FORWARDS, SETS("a2", "") },
	  "w settings_differ backends/user_forwarding;",
	  "no on a1; yes (the default) on a2" },
	{ "differing key on a site",
	  { NO_FORWARDS, SETS("a2", ""), PAIR("", "") },
	  "w settings_differ backends/user_forwarding;",
	  "roost config set user_forwarding VALUE" },
	{ "key of a server",
	  { SETS("a1", "'sync_mode':'async'"), SETS("a2", "") },
	  "w settings_differ a/sync_mode;",
	  "the members of a" },
	{ "roles may differ", { SETS("a1", "'ldap_base':'#1'"), SETS("f1", "'ldap_base':'#2'") }, "", "" },
	{ "roles must agree",
	  { SETS("a1", "'maxmessagesize':'2000'"), SETS("f1", "") },
	  "w settings_differ maxmessagesize;",
	  "2000 on a1; 64M (the default) on f1" },
	{ "differs on purpose", { SETS("a1", "'user_forwarding':'*'"), SETS("a2", "") }, "", "" },
	{ "just reloaded", { NO_FORWARDS, SAYS("a2", SETTINGS("new", 3, "")) }, "", "" },
	{ "a host applies a change",
	  { NO_FORWARDS, SETS("a2", ""), PAIR("", ",'serial':6") },
	  "n host_applying two;",
	  "" },
	{ "a host never applies it",
	  { NO_FORWARDS, SETS("a2", ""), PAIR("", ",'serial':6"), PLAN_HAS("'idle_s':400") },
	  "w host_behind two;w settings_differ backends/user_forwarding;",
	  "" },
	{ "a release without settings", { NO_FORWARDS }, "", "" },
	{ "a release with other keys", { NO_FORWARDS, SAYS("a2", SETTINGS("old", 99, "")) }, "", "" },
	{ "two releases set a key",
	  { SETS("a1", "'quotawarn':'70'"), SAYS("a2", SETTINGS("old", 99, "'quotawarn':'80'")) },
	  "w settings_differ backends/quotawarn;",
	  "" },
	{ "unknown and hostile keys", { SETS("a1", "'later_key':'1','xlist-`a`':'#1'"), SETS("a2", "") }, "", "" },
	{ "frontend defers", { DEFERS }, "w settings_differ frontends/account_source;", "that of f2" },
	{ "one problem for frontends that defer",
	  { DEFERS, SETS("f2", "'account_source':'ldap'") },
	  "w settings_differ frontends/account_source;",
	  "none (the default) on f1; ldap on f2" },
	{ "Postfix accepts more", { LARGE_MTA(3000) }, "w mta_accepts_larger_messages f1;", "up to 3000 bytes" },
	{ "Postfix has no limit", { LARGE_MTA(0) }, "w mta_accepts_larger_messages f1;", "of any size" },
	{ "foreign text", { SAYS("a1", "'failed':'<i>\\u001b\\n'") }, "c store_failed a1;", "<i>??" },
};

/* Objects are merged, and null removes. */
static void merge(json_t *to, json_t *patch)
{
	const char *key;
	json_t *value;

	json_object_foreach (patch, key, value) {
		if (json_is_null(value))
			json_object_del(to, key);
		else if (json_is_object(value) && json_is_object(json_object_get(to, key)))
			merge(json_object_get(to, key), value);
		else
			json_object_set(to, key, value);
	}
}

static void change(json_t *all, const char *members)
{
	char *text = must_printf("{%s}", members);
	json_t *patch;

	for (char *c = text; (c = strchr(c, '\'')) != NULL;)
		*c = '"';
	patch = json_loads(text, 0, NULL);
	assert_non_null(patch);
	merge(all, patch);
	json_decref(patch);
	free(text);
}

static json_t *facts_of(const struct row *r)
{
	json_t *all = json_object(), *facts = json_pack("{s:[], s:[]}", "daemons", "servers"), *one;
	const char *name;

	HEALTH_EACH (part, well, 2)
		change(all, *part);
	for (size_t i = 0; r->changes[i] != NULL; i++)
		change(all, r->changes[i]);
	json_object_foreach (all, name, one) {
		json_object_set_new(one, "name", json_string(name));
		json_array_append(json_object_get(facts, json_object_get(one, "kind") ? "daemons" : "servers"), one);
	}
	json_decref(all);
	return facts;
}

static bool has(const struct buffer *b, const char *words)
{
	return bytes_search(buffer_bytes(b), bytes_of(words)) < b->n;
}

static void each_cause_is_one_problem(void **state)
{
	HEALTH_EACH (r, rows, sizeof(rows) / sizeof(rows[0])) {
		json_t *facts = facts_of(r);
		struct buffer text = { 0 }, page = { 0 };
		const char *got = "";
		struct health h;

		health_judge(facts, &h);
		HEALTH_EACH (p, h.problems, h.problem_count)
			got = health_say(&h, "%s%c %s %s;", got, *health_severity_name(p->severity), p->kind,
			                 p->subject);
		HEALTH_EACH (p, h.problems, h.problem_count) {
			if ((problem_kind_named(p->kind)->severities & (1u << (p->severity - HEALTH_NOTICE))) == 0)
				fail_msg("%s: the row of %s lacks this severity", r->name, p->kind);
		}
		health_report_text(&h, &text);
		status_page_write(&h, 0, &page);
		if (strcmp(got, r->want) != 0 || !has(&text, r->words) || has(&page, "<i>"))
			fail_msg("%s: %s\n%.*s", r->name, got, BYTES_FMT(buffer_bytes(&text)));
		buffer_fini(&text);
		buffer_fini(&page);
		health_fini(&h);
		json_decref(facts);
	}
}

static void only_host_and_port_are_asked(void **state)
{
	static const char *const cases[][2] = {
		{ "admin=[::1]:80", "[::1]:80" }, { "admin=a/b?:80", "" }, { "admin=a@b:80", "" }, { "imap=a:143", "" }
	};
	struct arena a = { 0 };

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		json_t *daemon = json_pack("{s:s}", "at", cases[i][0]);

		assert_string_equal(health_admin_address(&a, daemon), cases[i][1]);
		json_decref(daemon);
	}
	arena_fini(&a);
}

static void buckets_add_up(void **state)
{
	struct histogram h = { 0 };
	struct buffer b = { 0 };

	histogram_add(&h, 1000);
	histogram_add(&h, 1001);
	histogram_add(&h, 40000000);
	histogram_write(&h, "t", &b);
	assert_true(has(&b, "t_bucket{le=\"0.001\"} 1\nt_bucket{le=\"0.0025\"} 2\n"));
	assert_true(has(&b, "{le=\"30\"} 2\nt_bucket{le=\"+Inf\"} 3\nt_sum 40.002001\nt_count 3\n"));
	buffer_fini(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_cause_is_one_problem),
		cmocka_unit_test(only_host_and_port_are_asked),
		cmocka_unit_test(buckets_add_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
