FROM orca-test/year-python:1
COPY . /app
WORKDIR /app
USER www-data
