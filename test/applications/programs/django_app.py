"""Stores each job in Django's cache. It counts as done once it has been read back."""
from django.conf import settings
from django.core.cache import cache

import jobs

settings.configure(CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": jobs.URL}})


def store(job):
    # One transaction, with keys that a cluster would put into different slots.
    cache.set_many({job: job, "latest": job}, timeout=3600)
    jobs.record(cache.get_many([job, "latest"])[job])


jobs.produce(store)
