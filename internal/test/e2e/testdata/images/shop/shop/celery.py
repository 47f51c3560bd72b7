from celery import Celery
from django.db import Error

app = Celery("shop")
app.config_from_object("django.conf:settings", namespace="CELERY")


# The database may be restarting.
@app.task(acks_late=True, autoretry_for=[Error], default_retry_delay=1, max_retries=300)
def ship(number):
    from .models import Order

    # If Redis stops just after it has handed out a message, Celery drops the message or keeps it for an hour. So each
    # message also covers the earlier orders.
    Order.objects.filter(pk__lte=number, shipped=False).update(shipped=True)
