FROM orca-test/year-python:1
COPY records.py /
CMD ["python3", "-m", "gunicorn", "--bind", "0.0.0.0:8000", "--threads", "100", "--keep-alive", "0", "--timeout", "0", "records:application"]
