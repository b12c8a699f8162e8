"""A real Rspamd that has lost its data is trained again from the users' mail."""
from internet import new_subject
from roost import wait_for
from spam_training import HAM, LESSONS, REDIS, SPAM, learned, train, verdict, wait_for_training


def test_a_filter_that_has_lost_its_data_judges_as_before(site):
    def verdicts():
        return [verdict(site, host, user, words) for words in (SPAM, HAM)]

    def check_after(command):
        """A reload spares the wait for the next probe."""
        site.sh(f"{command}; systemctl reload roost-frontend")
        wait_for(lambda: site.sh(f"{REDIS} hget roost id").strip(), "the frontend has asked the filter", 90)

    site.add_user(name := new_subject().replace("note", "teacher"))
    host, user = site.host, f"{name}@example.org"
    train(site, user, [host])
    assert verdicts() == ["Junk", "INBOX"]

    # Release 0.4.0 has left no state in Redis.
    check_after(f"{REDIS} del roost")
    assert site.sh(f"{REDIS} hmget roost origin servers").split() == ["kept"]

    check_after("systemctl stop redis-server@roost; rm /var/lib/redis/roost.rdb; systemctl start redis-server@roost")
    wait_for_training(host)
    trained = learned(host)
    assert min(trained.values()) >= LESSONS

    # A training that is repeated, as after a failover, teaches nothing twice.
    check_after(f"{REDIS} hset roost servers ''")
    wait_for_training(host)
    assert learned(host) == trained
    assert verdicts() == ["Junk", "INBOX"]
