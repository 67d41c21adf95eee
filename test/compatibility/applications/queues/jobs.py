"""What the queues in Python have in common."""
import sys


def record(number):
    with open("done", "a") as file:
        file.write(f"{number}\n")


def produce(enqueue):
    for line in sys.stdin:
        try:
            enqueue(int(line))
            print("accepted", int(line), flush=True)
        except Exception as error:
            print("refused", int(line), repr(error), flush=True)
